covey_layer(sys FOLDERS . namespaces LINKS covey_base)
