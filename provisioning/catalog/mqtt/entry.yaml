summary: Mosquitto, an MQTT broker
secrets:
  - {name: mqtt, key: password, user: covey}
spec:
  workloads:
    mqtt:
      command:
        - sh
        - -ec
        - |
          cat "$CONFIG_DIR/users" >/tmp/users && chmod 600 /tmp/users && mosquitto_passwd -U /tmp/users
          { grep -v '^allow_anonymous' "$CONFIG_DIR/mosquitto.conf"; echo password_file /tmp/users; } >/tmp/mosquitto.conf
          exec mosquitto -c /tmp/mosquitto.conf
      files: [{path: users, content: "covey:${secret:mqtt/password}\n", mode: "0400"}]
notes: |
  mqtt is on port 1883 of the virtual IP
variants:
  - when: release-0.6
    spec:
      workloads:
        mqtt: {backup: {currentCopy: always}} # it replaces its one file by a rename
