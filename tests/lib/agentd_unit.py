"""What provisioning/systemd/agentd.service sets. It changes how much memory agentd keeps."""

AGENTD_ENVIRONMENT = {"GLIBC_TUNABLES": "glibc.malloc.tcache_count=0"}
