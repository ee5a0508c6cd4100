/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the Origin and Host checks that apply to browsers while authentication is off. */
#include "support/http/server_world.h"

#include <stdcountof.h>
#include <stdlib.h>

/* A JSON body as a text/plain HTML form can send it. */
#define FORM "{\"records\":[{\"value\":\"=\"}]}"

/* Sends a request with these headers and returns its status. Each "%s" in them becomes the server's
 * port. */
static int status_of(const char *method, const char *path, const char *headers) {
    const char *port = strrchr(world.addresses.texts[0], ':') + 1;
    struct esk_buffer text;
    esk_buffer_init(&text);
    const char *body = strcmp(method, "POST") == 0 ? FORM : "";
    esk_buffer_format(&text, "%s %s HTTP/1.1\r\nConnection: close\r\nContent-Length: %zu\r\n",
                      method, path, strlen(body));
    for (const char *at = headers; *at;) {
        const char *hole = strstr(at, "%s");
        size_t size = hole ? (size_t)(hole - at) : strlen(at);
        esk_buffer_append(&text, at, size);
        esk_buffer_append_text(&text, hole ? port : "");
        at += size + (hole ? 2 : 0);
    }
    esk_buffer_format(&text, "\r\n%s", body);
    int fd = dial();
    send_all(fd, text.data, text.size);
    char *got = read_all(fd);
    int status = atoi(got + 9);
    esk_buffer_fini(&text);
    free(got);
    return status;
}

struct example {
    const char *method, *path, *headers;
    int status;
};

static void expect_all(const struct example *examples, size_t count) {
    for (size_t i = 0; i < count; i++) {
        int got = status_of(examples[i].method, examples[i].path, examples[i].headers);
        if (got != examples[i].status) {
            print_error("%s %s\n%swanted %d got %d\n", examples[i].method, examples[i].path,
                        examples[i].headers, examples[i].status, got);
            fail();
        }
    }
}
#define EXPECT_ALL(examples) expect_all(examples, countof(examples))

#define PRODUCE "/topics/orders/produce"
#define OWN "Host: localhost:%s\r\n"
#define SITE "Sec-Fetch-Site: "
#define LINK "Sec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: document\r\n"

static void foreign_origins_are_refused(void **) {
    start(0);
    static const struct example examples[] = {
        {"POST", PRODUCE, OWN SITE "cross-site\r\nOrigin: https://evil.example\r\n", 403},
        {"POST", PRODUCE, OWN SITE "cross-site\r\nOrigin: null\r\n", 403},
        {"POST", PRODUCE, OWN SITE "cross-site\r\n" LINK, 403},
        {"POST", PRODUCE, OWN "Origin: https://evil.example\r\n", 403},
        {"POST", PRODUCE, OWN "Origin: null\r\n", 403},
        {"POST", PRODUCE, OWN "Origin: http://localhost.evil.example:%s\r\n", 403},
        {"POST", PRODUCE, OWN SITE "same-site\r\nOrigin: http://localhost:3000\r\n", 403},
        {"GET", "/topics", OWN SITE "cross-site\r\nSec-Fetch-Mode: no-cors\r\n", 403},
        {"GET", "/topics", OWN "Origin: https://evil.example\r\n", 403},
        {"GET", "/healthz", OWN SITE "cross-site\r\nSec-Fetch-Mode: cors\r\n", 403},
        {"GET", "/kafka/",
         OWN SITE "cross-site\r\nSec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: iframe\r\n", 403},
        {"OPTIONS", PRODUCE,
         OWN SITE "cross-site\r\nOrigin: https://evil.example\r\n"
                  "Access-Control-Request-Method: POST\r\n",
         403},
        {"DELETE", "/topics/orders", OWN SITE "cross-site\r\nOrigin: http://evil.example\r\n", 403},
    };
    EXPECT_ALL(examples);
    assert_int_equal(fake.produced, 0);
    stop();
}

static void harmless_requests_pass_the_guard(void **) {
    start(0);
    static const struct example examples[] = {
        {"POST", PRODUCE, OWN, 200}, /* As curl and scripts send it. */
        {"POST", PRODUCE, OWN SITE "same-origin\r\nOrigin: http://localhost:%s\r\n", 200},
        /* From a page with the no-referrer policy. */
        {"POST", PRODUCE, OWN SITE "same-origin\r\nOrigin: null\r\n", 200},
        {"POST", PRODUCE, OWN "Origin: http://localhost:%s\r\n", 200},
        {"POST", PRODUCE, "Host: LOCALHOST.:%s\r\nOrigin: http://localhost:%s\r\n", 200},
        {"GET", "/topics", OWN SITE "none\r\n" LINK, 200},       /* A typed URL or a bookmark. */
        {"GET", "/kafka/", OWN SITE "cross-site\r\n" LINK, 200}, /* A link on another site. */
        {"GET", "/topics", OWN SITE "same-site\r\n" LINK, 200},
        /* The broker is served by a proxy at the page's own origin. The proxy sends its own Host or
         * the page's, with or without a port. Over plain HTTP, browsers may omit Sec-Fetch-Site. */
        {"POST", PRODUCE,
         "Host: 127.0.0.1:%s\r\n" SITE "same-origin\r\nOrigin: https://ui.example\r\n", 200},
        {"POST", PRODUCE, "Host: ui.example\r\nOrigin: https://ui.example\r\n", 200},
        {"POST", PRODUCE, "Host: ui.example\r\nOrigin: http://ui.example:8080\r\n", 200},
        {"POST", PRODUCE, "Host: localhost:8080\r\nOrigin: http://localhost:8080\r\n", 200},
        {"POST", PRODUCE,
         "Host: 127.0.0.1:%s\r\nX-Forwarded-Host: ui.example, inner\r\n"
         "Origin: http://ui.example\r\n",
         200},
        {"POST", PRODUCE,
         "Host: 127.0.0.1:%s\r\nX-Forwarded-Host: ui.example\r\nOrigin: http://evil.example\r\n",
         403},
    };
    EXPECT_ALL(examples);
    stop();
}

static void list_origins(struct esk_http_options *options) {
    static const char *const origins[] = {"https://ui.example:443", "http://dev.example:5173"};
    options->cors_origins = origins;
    options->cors_origin_count = 2;
}

static void listed_origins_are_allowed(void **) {
    adjust = list_origins;
    start(0);
    static const struct example examples[] = {
        {"POST", PRODUCE, OWN SITE "cross-site\r\nOrigin: https://ui.example\r\n", 200},
        {"POST", PRODUCE, OWN "Origin: http://dev.example:5173\r\n", 200},
        {"OPTIONS", PRODUCE,
         OWN SITE "cross-site\r\nOrigin: https://ui.example\r\n"
                  "Access-Control-Request-Method: POST\r\n",
         204},
        {"POST", PRODUCE, OWN SITE "cross-site\r\nOrigin: http://ui.example\r\n", 403},
        /* A listed origin's host name is trusted too. */
        {"GET", "/topics", "Host: dev.example:%s\r\n", 200},
    };
    EXPECT_ALL(examples);
    stop();
    adjust = nullptr;
}

static char hosts_path[] = "/tmp/esker-hosts-XXXXXX";

static void use_hosts(struct esk_http_options *options) {
    options->hosts_path = hosts_path;
}

static void write_hosts(const char *text) {
    FILE *file = fopen(hosts_path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void a_rebound_name_is_refused(void **) {
    int fd = mkstemp(hosts_path);
    assert_true(fd >= 0);
    close(fd);
    write_hosts("127.0.0.1 localhost\n192.0.2.1 far.example\n");
    adjust = use_hosts;
    start(0);
    static const struct example examples[] = {
        {"GET", "/topics", "Host: evil.example:%s\r\n", 403},
        {"GET", "/topics", "Host: evil.example:%s\r\n" SITE "same-origin\r\n", 403},
        {"POST", PRODUCE, "Host: evil.example:%s\r\nOrigin: http://evil.example:%s\r\n", 403},
        {"GET", "/topics", "Host: far.example:%s\r\n", 403},
        {"GET", "/topics", "Host: localhost.evil.example:%s\r\n", 403},
        {"GET", "/topics", "Host: a:b:%s\r\n", 403},
        {"GET", "/topics", "Host: my.example:%s\r\n", 403},  /* Not in the hosts file yet. */
        {"GET", "/topics", "Host: evil.example:1\r\n", 403}, /* A forwarded port. */
        {"GET", "/topics", "Host: localhost:1\r\n", 200},
        {"GET", "/topics", "Host: evil.example\r\n", 200}, /* A proxy. */
        {"GET", "/topics", "Host: localhost:%s\r\n", 200},
        {"GET", "/topics", "Host: LocalHost.:%s\r\n", 200},
        {"GET", "/topics", "Host: app.localhost:%s\r\n", 200},
        {"GET", "/topics", "Host: 127.0.0.1:%s\r\n", 200},
        {"GET", "/topics", "Host: 127.1:%s\r\n", 200},
        {"GET", "/topics", "Host: [::1]:%s\r\n", 200},
        {"GET", "/topics", "Host:\r\n", 200},
    };
    EXPECT_ALL(examples);
    write_hosts("\xef\xbb\xbf# ours\r\n127.0.1.1\tbox my.example # here\r\n::1 six\r\n");
    static const struct example named[] = {
        {"GET", "/topics", "Host: my.example:%s\r\n", 200},
        {"GET", "/topics", "Host: MY.example.:%s\r\n", 200}, /* Case and a final dot are ignored. */
        {"POST", PRODUCE, "Host: six:%s\r\n", 200},
        {"GET", "/topics", "Host: here:%s\r\n", 403},
    };
    EXPECT_ALL(named);
    /* Each listener checks a Host, whichever listener's port it names. */
    const struct esk_server_addresses first = world.addresses;
    listen_at("127.0.0.1:0");
    const struct esk_server_addresses second = world.addresses;
    char *host = esk_text_format("Host: evil.example%s\r\n", strrchr(first.texts[0], ':'));
    for (int i = 0; i < 2 * SHARDS; i++) {
        world.addresses = i < SHARDS ? second : first;
        assert_int_equal(status_of("GET", "/topics", host), 403);
    }
    free(host);
    /* On a non-loopback address, any Host is accepted. */
    listen_at("0.0.0.0:0");
    assert_int_equal(status_of("GET", "/topics", "Host: evil.example:%s\r\n"), 200);
    stop();
    adjust = nullptr;
    (void)unlink(hosts_path);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(foreign_origins_are_refused),
        cmocka_unit_test(harmless_requests_pass_the_guard),
        cmocka_unit_test(listed_origins_are_allowed),
        cmocka_unit_test(a_rebound_name_is_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
