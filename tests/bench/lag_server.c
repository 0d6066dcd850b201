/* The workload of tests/bench/lag: a web server on $PORT, small enough to run 200 times. */
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static void answer(int client)
{
    static const char reply[] = "HTTP/1.0 204 No Content\r\n\r\n";
    char request[2048];

    if (recv(client, request, sizeof request, 0) > 0)
        (void)send(client, reply, sizeof reply - 1, MSG_NOSIGNAL);
    close(client);
}

int main(void)
{
    const char *port = getenv("PORT");
    struct sockaddr_in address = {.sin_family = AF_INET};
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    if (port == NULL || listener < 0)
        return 1;
    address.sin_port = htons((uint16_t)strtoul(port, NULL, 10));
    if (setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
        listen(listener, SOMAXCONN) != 0)
        return 1;
    for (;;) {
        int client = accept(listener, NULL, NULL);

        if (client >= 0)
            answer(client);
    }
}
