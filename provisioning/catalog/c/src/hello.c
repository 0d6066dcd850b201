#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(void)
{
    struct addrinfo *at = NULL;
    int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (getaddrinfo(getenv("HOST"), getenv("PORT"), NULL, &at) != 0 ||
        bind(server, at->ai_addr, at->ai_addrlen) != 0 || listen(server, 64) != 0)
        return 1;
    signal(SIGCHLD, SIG_IGN);
    for (char request[4096];;) {
        int client = accept(server, NULL, NULL);
        if (fork() == 0) {
            close(server);
            if (read(client, request, sizeof request) > 0)
                dprintf(client, "HTTP/1.0 200 OK\r\n\r\nHello from %s\n", getenv("INSTANCE"));
            return 0;
        }
        close(client);
    }
}
