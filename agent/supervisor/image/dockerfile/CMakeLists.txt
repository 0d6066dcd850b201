# agent-image builds by these plans, and agentctl judges a push by them.
covey_layer(dockerfile LINKS covey_desired PkgConfig::JANSSON)
