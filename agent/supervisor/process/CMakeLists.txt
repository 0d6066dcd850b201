covey_layer(process LINKS covey_shim covey_desired covey_sys)
