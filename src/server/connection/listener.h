/* SPDX-License-Identifier: Apache-2.0 */
/* A listener as the protocol servers see it: the settings that apply to every connection that it
 * accepts. They never change, so any thread may read them. */
#pragma once

#include <stdint.h>

struct esk_connection;
struct esk_file_user;
struct esk_protocol_server;

/* Which of the passwords in the catalogue a listener accepts in clear, as with PLAIN or Basic. */
enum esk_stored_passwords {
    ESK_STORED_PASSWORDS_ALL,
    ESK_STORED_PASSWORDS_NO_SCRAM, /* None that was set with AlterUserScramCredentials. */
    ESK_STORED_PASSWORDS_NONE,
};

struct esk_listener {
    const char *name; /* Unique in this broker. The nodes of a cluster use the same names. */
    struct esk_protocol_server *protocol;
    const char *protocol_name; /* "http", "binary" or "kafka". */
    const char *bind;          /* "ADDR:PORT", "[ADDR]:PORT", "NAME:PORT" or ":PORT". */
    /* "HOST:PORT" for clients; nullptr advertises the address that each client connected to. */
    const char *advertised;
    /* The listener stands for its protocol where a node has only one address for each protocol. */
    bool is_main;
    /* A client without credentials acts as User:ANONYMOUS, although the broker requires
     * authentication. */
    bool allows_anonymous;
    const struct esk_file_user *users; /* See security/file_users.h; may be nullptr. */
    const char *mechanisms; /* The SASL mechanisms, separated by "+"; nullptr offers all. */
    enum esk_stored_passwords stored_passwords;

    /* esk_server_listen sets the remaining members in its copy. */
    uint16_t port;
    bool is_loopback; /* All of the listener's addresses are loopback addresses. */
    /* The socket is at ::1, and its connections count as connections to and from 127.0.0.1. */
    bool is_ipv6_alias;
};

/* Returns the listener that accepted the connection. It outlives the connection. */
const struct esk_listener *esk_connection_listener(const struct esk_connection *connection);
