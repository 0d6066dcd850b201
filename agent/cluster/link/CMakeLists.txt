covey_layer(link LINKS covey_git covey_logs covey_runtime covey_keys)
