#!/bin/sh
# The login shell of the user covey. sshd runs it as: agent-shell -c COMMAND
exec agentctl shell -- "${2:-}"
