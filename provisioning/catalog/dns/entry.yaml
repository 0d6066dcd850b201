summary: dnsmasq, a DNS server for your network
notes: |
  enter the virtual IP, which status lists as front, as the DNS server in your router; your own names go into apps/dns/files/hosts of flock.git
