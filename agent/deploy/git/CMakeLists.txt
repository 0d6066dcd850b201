covey_layer(git FOLDERS . branch objects releases remote three_way LINKS covey_runtime covey_desired covey_sys)
