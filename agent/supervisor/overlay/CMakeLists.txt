covey_layer(overlay LINKS covey_sys)
