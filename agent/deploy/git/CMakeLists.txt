covey_layer(git FOLDERS . branch releases remote three_way LINKS covey_runtime covey_desired covey_sys)
