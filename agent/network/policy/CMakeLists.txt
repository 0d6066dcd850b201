covey_layer(policy LINKS covey_door covey_instance)
