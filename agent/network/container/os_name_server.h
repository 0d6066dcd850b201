/* The name server of a container. Its sockets are in the container's network. It answers for the
 * app's services, the cluster's .local names and the services of linked apps. A child passes each
 * other question on, by the C library's resolver. */
#ifndef COVEY_CONTAINER_OS_NAME_SERVER_H
#define COVEY_CONTAINER_OS_NAME_SERVER_H

#define NAME_SERVER_CHILDREN_MAX                                                                   \
    128 /* open questions and TCP connections; further ones are lost                               \
         */
#define NAME_SERVER_FILES 3

struct name_server {
    int udp, tcp;                         /* non-blocking; other processes may serve them too */
    const char *files[NAME_SERVER_FILES]; /* in the format of /etc/hosts; read for each question */
    const char *servers; /* IPv4 addresses, one on each line; NULL: those of the Pi */
    unsigned children;
};

/* Collects the children that have ended. Returns the ms until the next call; -1: none is due. */
int os_name_server_reap(struct name_server *server);

/* Each takes what waits at its socket, if anything does. */
void os_name_server_take_datagram(struct name_server *server);
void os_name_server_take_connection(struct name_server *server);

#endif
