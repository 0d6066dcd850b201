covey_layer(trust LINKS covey_link covey_persist covey_join covey_keys)
