covey_layer(git FOLDERS . branch releases remote LINKS covey_runtime covey_desired covey_sys)
