covey_layer(git FOLDERS . branch releases LINKS covey_runtime covey_desired covey_sys)
