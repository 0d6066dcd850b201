covey_layer(proxy FOLDERS . plan DAEMON uv_proxy*.c uv_locker.c
  LINKS covey_certificates covey_container covey_net covey_process covey_runtime)
