/* Preloaded into a service with `hosts`: leads the addresses that are fixed in it to the servers of the run.
 *
 * FENCEPOST_HOSTS has "NAME IP PORT NEW_IP NEW_PORT" for each. NAME resolves to IP, and a connection to IP:PORT goes to
 * NEW_IP:NEW_PORT. NAME is "-" if the program has the IP itself, or localhost. It is "+" if the program listens on PORT,
 * and is to listen on NEW_IP:NEW_PORT.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int MOST_HOSTS = 64;
#define NEXT(function) ((typeof(function) *)dlsym(RTLD_NEXT, #function))

static struct host {
    char name[256], ip_text[16];
    in_addr_t ip, new_ip;
    unsigned short port, new_port;
} hosts[MOST_HOSTS];
static int host_count;

[[gnu::constructor]] static void read_hosts(void) {
    const char *text = getenv("FENCEPOST_HOSTS");
    for (int length; text && host_count < MOST_HOSTS; text += length, host_count++) {
        struct host *host = &hosts[host_count];
        char new_ip[16];
        if (sscanf(text, "%255s %15s %hu %15s %hu%n", host->name, host->ip_text, &host->port, new_ip, &host->new_port,
                   &length) != 5)
            return;
        host->ip = inet_addr(host->ip_text);
        host->new_ip = inet_addr(new_ip);
    }
}

static const char *resolved(const char *name) {
    for (int index = 0; name && index < host_count; index++)
        if (!strcasecmp(name, hosts[index].name)) return hosts[index].ip_text;
    return name;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    return NEXT(getaddrinfo)(resolved(name), service, hints, found);
}

struct hostent *gethostbyname(const char *name) { return NEXT(gethostbyname)(resolved(name)); }

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

int bind(int file, __CONST_SOCKADDR_ARG own, socklen_t size) {
    union address copy = {};
    if (own.__sockaddr__) memcpy(&copy, own.__sockaddr__, size < sizeof copy ? size : sizeof copy);
    int is_v6 = copy.any.sa_family == AF_INET6, is_only_v6 = 0;
    for (struct host *host = hosts; (is_v6 || copy.any.sa_family == AF_INET) && host < hosts + host_count; host++) {
        if (strcmp(host->name, "+") || ntohs(copy.v4.sin_port) != host->port) continue;
        copy.v4.sin_port = htons(host->new_port);
        if (is_v6) {
            getsockopt(file, IPPROTO_IPV6, IPV6_V6ONLY, &is_only_v6, &(socklen_t){sizeof is_only_v6});
            inet_pton(AF_INET6, is_only_v6 ? "::1" : "::ffff:0.0.0.0", &copy.v6.sin6_addr);
        }
        if (!is_only_v6) *(is_v6 ? &copy.v6.sin6_addr.s6_addr32[3] : &copy.v4.sin_addr.s_addr) = host->new_ip;
        return NEXT(bind)(file, &copy.any, is_v6 ? sizeof copy.v6 : sizeof copy.v4);
    }
    return NEXT(bind)(file, own, size);
}

int connect(int file, __CONST_SOCKADDR_ARG peer, socklen_t size) {
    union address copy = {};
    if (peer.__sockaddr__) memcpy(&copy, peer.__sockaddr__, size < sizeof copy ? size : sizeof copy);
    int is_v6 = copy.any.sa_family == AF_INET6, is_named = 0;
    if (is_v6 && IN6_IS_ADDR_LOOPBACK(&copy.v6.sin6_addr)) inet_pton(AF_INET6, "::ffff:127.0.0.1", &copy.v6.sin6_addr);
    if (is_v6 ? !IN6_IS_ADDR_V4MAPPED(&copy.v6.sin6_addr) : copy.any.sa_family != AF_INET)
        return NEXT(connect)(file, peer, size);
    in_addr_t *ip = is_v6 ? &copy.v6.sin6_addr.s6_addr32[3] : &copy.v4.sin_addr.s_addr;
    for (struct host *host = hosts; host < hosts + host_count; host++) {
        if (*ip != host->ip) continue;
        is_named |= strcmp(host->name, "-") && strcmp(host->name, "+");
        if (ntohs(copy.v4.sin_port) != host->port) continue; /* both families have the port in the same place */
        *ip = host->new_ip;
        copy.v4.sin_port = htons(host->new_port);
        return NEXT(connect)(file, &copy.any, is_v6 ? sizeof copy.v6 : sizeof copy.v4);
    }
    if (!is_named) return NEXT(connect)(file, peer, size);
    errno = ECONNREFUSED; /* another port of such a name would reach whatever listens on this machine */
    return -1;
}
