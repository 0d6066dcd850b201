covey_layer(builds FOLDERS . peers DAEMON uv_*.c peers/uv_*.c
  LINKS covey_build_results covey_git covey_instance covey_jobs covey_process)
