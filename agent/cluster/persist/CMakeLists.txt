covey_layer(persist LINKS covey_runtime)
