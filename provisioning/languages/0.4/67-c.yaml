name: C without a Makefile
detect: [{files: [main.c, server.c]}]
build: [[{buildPackages: "gcc, libc6-dev", value: cc -O2 -pthread -o server ./*.c -lm}]]
web: [{files: [main.c, server.c], value: ./server}]
path: [.]
