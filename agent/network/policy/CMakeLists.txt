covey_layer(policy DAEMON uv_*.c LINKS covey_proxy covey_instance)
