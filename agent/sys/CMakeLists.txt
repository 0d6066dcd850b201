covey_layer(sys FOLDERS . hardware namespaces LINKS covey_base)
