covey_layer(config LINKS covey_desired)
