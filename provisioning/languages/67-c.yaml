name: C without a Makefile
detect: [{files: [main.c, server.c]}]
unless: [declared-site]
build:
  - - {buildPackages: "gcc, libc6-dev"}
  - - {setting: build, value: '( \1 )'}
    - {value: cc -O2 -pthread -o server ./*.c -lm}
web: [{files: [main.c, server.c], value: ./server}]
path: [.]
wrapper: [stdbuf, -oL] # each line reaches the log at once
