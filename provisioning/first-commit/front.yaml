# The address at which clients reach every app. One Pi answers for it, and another takes over when
# that Pi fails. It comes from the pool in cluster.yaml.
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec: {mode: solo}
