covey_layer(git FOLDERS . releases LINKS covey_runtime covey_desired covey_sys)
