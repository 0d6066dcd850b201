covey_layer(folders DAEMON uv_folders*.c LINKS covey_runtime covey_overlay)
