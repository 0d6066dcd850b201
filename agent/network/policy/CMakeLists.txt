covey_layer(policy DAEMON uv_*.c LINKS covey_door covey_instance)
