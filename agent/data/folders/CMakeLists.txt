covey_layer(folders LINKS covey_runtime covey_overlay)
