covey_layer(jobs LINKS covey_runtime)
