covey_layer(container LINKS covey_net covey_shim resolv)
