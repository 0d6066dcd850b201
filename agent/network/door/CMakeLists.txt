covey_layer(door FOLDERS . plan LINKS covey_certificates covey_net covey_process covey_runtime)
