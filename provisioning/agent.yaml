# agentd's configuration, /etc/covey/agent.yaml. Every key is optional and is shown with its default.

# Name of this node: a-z, 0-9 and -. Default: the host name.
# node: pi1

# Network interface of the cluster. Virtual IPs are added to it.
interface: wlan0

# Address for traffic between nodes (UDP and TCP). 0.0.0.0 means every interface; other nodes then use
# the address of the interface above, or "advertise" if it is set.
listen: 0.0.0.0:8801
# advertise: 192.168.1.11:8801

# Nodes to contact when joining a cluster; list the node that has the cluster key. The new node waits
# until you approve it there: agentctl node list, agentctl node approve FINGERPRINT. A member also
# contacts them when it reaches no other node, for example after a move to another network.
join: []

# state_dir must survive a reboot. run_dir holds sockets and files that a reboot may delete.
state_dir: /var/lib/covey
run_dir: /run/covey

# agent, or witness: a node that only votes.
role: agent

# Limits for the lease on a virtual IP: 125ms, 250ms, 500ms, 1s, 2s or 4s. A lease starts at 500ms, grows
# at once when packets are lost, and shrinks after ten minutes without loss. A shorter lease gives a
# faster failover and costs more packets and CPU time: 7 packets per second at 500ms, 20 at 250ms.
lease_min: 500ms
lease_max: 4s

# WiFi power saving adds 50 ms or more per packet, so agentd switches it off. true leaves it unchanged.
power_save: false

# A Pi's WiFi firmware (brcmfmac) answers ARP by itself, for at most eight addresses and even after a
# virtual IP has moved. Promiscuous mode turns that off: auto (only with this firmware), on or off.
promiscuous: auto

# With two interfaces in one network, the kernel's rp_filter must be set correctly. check: agentctl doctor
# reports wrong settings. set: agentd sets rp_filter for the interface, and arp_ignore.
arp_settings: check

# Programs that run in alphabetical order when a virtual IP moves, with VIP, NAME, OLD, NEW, EPOCH,
# REASON, NODE, HERE (1 if this node now holds it) and INTERFACE in their environment. Each times out
# after five seconds, and the failover does not wait for them. They must be writable only by root.
hooks: /etc/covey/hooks.d

# The status page. A browser's Host header must be an address or name of this node, or one of hosts.
web:
  enabled: true
  listen: 0.0.0.0:8800
  hosts: []
  logs: false # true: everybody in the network may read the last lines of workloads there

# The Git repository that you push to. The default user is the owner of its folder.
repository:
  path: /var/lib/covey/flock.git
  branch: main
  # user: covey
  # Git remotes to pull from (https, ssh or file), tried in this order until one responds. Commits that
  # fast-forward the branch are applied. key is a deploy key: a private SSH key without a passphrase.
  # remotes:
  #   - url: git@github.com:ann/flock.git
  #     key: /etc/covey/deploy_key
  #     known_hosts: /etc/covey/known_hosts
  #   - url: https://git.home/ann/flock.git
  #     ca_file: /etc/covey/git-ca.pem
  # poll_seconds: 30
  # POST /v1/webhook on the status page's port, signed as GitHub signs it, polls them immediately.
  # webhook_secret_file: /etc/covey/webhook_secret

# Workload logs on this node. max_total limits their total size; the oldest files are deleted first (the
# limit per instance is logs.maxSize in the manifest). keep_days applies to logs of removed instances.
logs:
  max_total: 512Mi
  keep_days: 7

# PATH of workloads, also used to find their programs. /usr/sbin is appended.
workload_path: /usr/lib/covey/workloads:/usr/local/bin:/usr/bin:/bin

# The kubeconfig used to apply commits to k3s, if this node is a k3s server.
kubeconfig: /etc/rancher/k3s/k3s.yaml

# The system user of workloads without spec.user. Default: a separate user for each workload.
# workload_user: nobody
