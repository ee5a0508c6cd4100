/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk acl list`, `add`, `remove` and `check`. The options of `add` and `remove` mean
 * what they mean in kafka-acls.sh. The broker validates operations, principals and hosts. */
#include "esk/commands/commands.h"
#include "model/names.h"
#include "wire/json/members.h"

#include <stdcountof.h>
#include <strings.h>

/* The option that names a resource is also the name of its type. */
static const struct resource_type {
    const char *option;
    const char *producer[4]; /* The operations that --producer stands for; nullptr ends them. */
    const char *consumer[3];
} types[] = {
    {"topic", {"write", "describe", "create"}, {"read", "describe"}},
    {"group", {nullptr}, {"read"}},
    {"transactional-id", {"write", "describe"}, {nullptr}},
    {"subject", {"write"}, {"read"}},
    {"cluster", {nullptr}, {nullptr}},
};
#define TYPE_COUNT countof(types)
#define CLUSTER (&types[TYPE_COUNT - 1])
#define CLUSTER_NAME "kafka-cluster"

void esk_acl_print(struct esk_session *session, const struct esk_json_value *root) {
    esk_listing_print(&session->out, root, &esk_listing_acl_list_acls);
}

int esk_acl_list_prepare(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const struct resource_type *chosen = nullptr;
    for (const struct resource_type *type = types; type < types + TYPE_COUNT; type++) {
        if (esk_arguments_given(arguments, type->option) && chosen != nullptr) {
            return esk_print_error(ESK_EXIT_USAGE, "--%s and --%s cannot be listed together",
                                   chosen->option, type->option);
        }
        chosen = esk_arguments_given(arguments, type->option) ? type : chosen;
    }
    if (chosen != nullptr) {
        esk_call_add_text(session, "resource_type", chosen->option);
        esk_call_add_text(session, "resource_name", esk_arguments_text(arguments, chosen->option));
    }
    return ESK_EXIT_DONE;
}

/* --- Adding and removing --- */

static int check_options(const struct esk_arguments *arguments, bool removes) {
#define GIVEN(option) esk_arguments_given(arguments, option)
    const bool has_role = GIVEN("producer") || GIVEN("consumer");
    const bool has_principal = GIVEN("allow-principal") || GIVEN("deny-principal");
    const struct {
        bool applies;
        const char *message;
    } mistakes[] = {
        {!GIVEN("topic") && !GIVEN("group") && !GIVEN("transactional-id") && !GIVEN("subject") &&
             !GIVEN("cluster"),
         "name a resource with --topic, --group, --transactional-id, --subject or --cluster"},
        {!has_principal && (!removes || has_role || GIVEN("operation")),
         "name a user with --allow-principal or --deny-principal"},
        {!has_principal && removes && !GIVEN("force"),
         "name a user with --allow-principal or --deny-principal, or use --force to remove all "
         "ACLs of the resource"},
        {GIVEN("allow-host") && !GIVEN("allow-principal"), "--allow-host needs --allow-principal"},
        {GIVEN("deny-host") && !GIVEN("deny-principal"), "--deny-host needs --deny-principal"},
        {has_role && (GIVEN("operation") || GIVEN("deny-principal") || GIVEN("cluster")),
         "--producer and --consumer cannot be used with --operation, --deny-principal or "
         "--cluster"},
        {has_role && !GIVEN("topic"), "--producer and --consumer need --topic"},
        {GIVEN("consumer") && !GIVEN("group"), "--consumer needs --group"},
        {has_role && GIVEN("group") && !GIVEN("consumer"), "--producer takes no --group"},
        {has_role && GIVEN("transactional-id") && !GIVEN("producer"),
         "--consumer takes no --transactional-id"},
        {GIVEN("idempotent") && !GIVEN("producer"), "--idempotent needs --producer"},
    };
#undef GIVEN
    for (size_t i = 0; i < countof(mistakes); i++) {
        if (mistakes[i].applies) {
            return esk_print_error(ESK_EXIT_USAGE, "%s", mistakes[i].message);
        }
    }
    return ESK_EXIT_DONE;
}

/* Writes every combination of resource, operation, principal and host that the options name. */
struct expansion {
    const struct esk_arguments *arguments;
    struct esk_json_writer *writer;
    const struct resource_type *type;
    const char *name;
};

static void open_acl(struct expansion *expansion) {
    esk_json_open_object(expansion->writer);
    esk_json_add_text(expansion->writer, "resource_type", expansion->type->option);
    esk_json_add_text(expansion->writer, "resource_name", expansion->name);
    esk_json_add_text(expansion->writer, "pattern_type",
                      expansion->type == CLUSTER
                          ? "literal"
                          : esk_arguments_text(expansion->arguments, "resource-pattern-type"));
}

static void write_operation(struct expansion *expansion, const char *operation) {
    static const struct {
        const char *permission, *principals, *hosts;
    } sides[] = {{"allow", "allow-principal", "allow-host"},
                 {"deny", "deny-principal", "deny-host"}};
    struct esk_json_writer *writer = expansion->writer;
    for (size_t side = 0; side < countof(sides); side++) {
        const struct esk_tool_value *principals =
            esk_arguments_value(expansion->arguments, sides[side].principals);
        const struct esk_tool_value *hosts =
            esk_arguments_value(expansion->arguments, sides[side].hosts);
        for (uint32_t user = 0; user < principals->count; user++) {
            for (uint32_t host = 0; host == 0 || host < hosts->count; host++) {
                open_acl(expansion);
                esk_json_add_text(writer, "operation", operation);
                esk_json_add_text(writer, "permission", sides[side].permission);
                esk_json_add_text(writer, "principal", principals->texts[user]);
                esk_json_add_text(writer, "host", hosts->count > 0 ? hosts->texts[host] : "*");
                esk_json_close_object(writer);
            }
        }
    }
}

static void write_resource(struct expansion *expansion) {
    const struct esk_arguments *arguments = expansion->arguments;
    const struct resource_type *type = expansion->type;
    const struct esk_tool_value *operations = esk_arguments_value(arguments, "operation");
    const bool produces = esk_arguments_given(arguments, "producer");
    const bool consumes = esk_arguments_given(arguments, "consumer");
    if (!esk_arguments_given(arguments, "allow-principal") &&
        !esk_arguments_given(arguments, "deny-principal")) {
        open_acl(expansion); /* This filter matches all ACLs of the resource. */
        esk_json_close_object(expansion->writer);
    } else if (!produces && !consumes && operations->count == 0) {
        write_operation(expansion, "all");
    }
    for (uint32_t i = 0; i < operations->count; i++) {
        write_operation(expansion, operations->texts[i]);
    }
    for (const char *const *each = type->producer; produces && *each != nullptr; each++) {
        write_operation(expansion, *each);
    }
    for (const char *const *each = type->consumer; consumes && *each != nullptr; each++) {
        if (!produces || strcmp(*each, "describe") != 0) { /* Both roles have Describe. */
            write_operation(expansion, *each);
        }
    }
}

static void add_acls(struct esk_session *session, const char *field) {
    const struct esk_arguments *arguments = session->arguments;
    struct expansion expansion = {.arguments = arguments,
                                  .writer = esk_call_open_field(session, field)};
    esk_json_open_array(expansion.writer);
    for (const struct resource_type *type = types; type < types + TYPE_COUNT; type++) {
        const struct esk_tool_value *names = esk_arguments_value(arguments, type->option);
        expansion.type = type;
        for (uint32_t i = 0; i < names->count; i++) {
            expansion.name = type == CLUSTER ? CLUSTER_NAME : names->texts[i];
            write_resource(&expansion);
        }
    }
    if (esk_arguments_given(arguments, "idempotent")) {
        expansion.type = CLUSTER;
        expansion.name = CLUSTER_NAME;
        write_operation(&expansion, "idempotent_write");
    }
    esk_json_close_array(expansion.writer);
}

/* Refuses a name that no topic can have, because its ACL would match nothing. */
static int check_topic(const char *name, bool is_prefix) {
    struct esk_error error;
    const int stem = (int)strcspn(name, "*");
    if (strchr(name, ',') != nullptr) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--topic '%s': no topic has a comma; repeat --topic for each topic",
                               name);
    }
    if (strcmp(name, "*") == 0) {
        return !is_prefix ? ESK_EXIT_DONE
                          : esk_print_error(ESK_EXIT_USAGE,
                                            "--topic '*': no topic begins with *; for all topics, "
                                            "leave out --resource-pattern-type");
    }
    if (stem > 0 && name[stem] == '*') {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--topic '%s': no topic has a *; for a prefix, write --topic '%.*s' "
                               "--resource-pattern-type prefixed",
                               name, stem, name);
    }
    if ((is_prefix && (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)) ||
        esk_topic_name_check(esk_slice_text(name), &error) == ESK_OK) {
        return ESK_EXIT_DONE;
    }
    return esk_print_error(ESK_EXIT_USAGE, "--topic '%s': %s; a schema's subject needs --subject",
                           name, error.text);
}

/* Refuses a principal of a type that no client has, because its ACL would match nobody. */
static int check_principals(const struct esk_arguments *arguments, const char *option) {
    const struct esk_tool_value *names = esk_arguments_value(arguments, option);
    for (uint32_t i = 0; i < names->count; i++) {
        const char *name = names->texts[i], *colon = strchr(name, ':');
        if (colon != nullptr && strncmp(name, "User:", 5) != 0 && strncmp(name, "Group:", 6) != 0) {
            return esk_print_error(ESK_EXIT_USAGE,
                                   "--%s '%s' matches nobody, because the type must be User or "
                                   "Group, with a capital letter; write '%s%s'",
                                   option, name,
                                   strncasecmp(name, "group", 5) == 0 ? "Group" : "User", colon);
        }
    }
    return ESK_EXIT_DONE;
}

/* Other names may contain any character, so a list or a pattern among them gets only a warning. */
static int check_names(const struct esk_arguments *arguments) {
    static const char *const others[][2] = {{"group", ","},
                                            {"transactional-id", ","},
                                            {"subject", ","},
                                            {"allow-principal", ",User:"},
                                            {"deny-principal", ",User:"}};
    const struct esk_tool_value *topics = esk_arguments_value(arguments, "topic");
    const bool is_prefix =
        strcasecmp(esk_arguments_text(arguments, "resource-pattern-type"), "prefixed") == 0;
    int code = check_principals(arguments, "allow-principal");
    code = code != ESK_EXIT_DONE ? code : check_principals(arguments, "deny-principal");
    for (uint32_t i = 0; i < topics->count && code == ESK_EXIT_DONE; i++) {
        code = check_topic(topics->texts[i], is_prefix);
    }
    for (size_t i = 0; i < countof(others) && code == ESK_EXIT_DONE; i++) {
        const struct esk_tool_value *names = esk_arguments_value(arguments, others[i][0]);
        for (uint32_t n = 0; n < names->count; n++) {
            const char *name = names->texts[n];
            if (!esk_utf8_valid(esk_slice_text(name))) {
                return esk_print_error(ESK_EXIT_USAGE,
                                       "--%s is not UTF-8; check the terminal's encoding",
                                       others[i][0]);
            }
            if (strstr(name, others[i][1]) != nullptr ||
                (strchr(name, '*') != nullptr && strcmp(name, "*") != 0 &&
                 strcmp(name, "User:*") != 0)) {
                esk_print_error(ESK_EXIT_DONE,
                                "warning: --%s '%s' is one exact name, not a list or a pattern",
                                others[i][0], name);
            }
        }
    }
    return code;
}

int esk_acl_add_prepare(struct esk_session *session) {
    add_acls(session, "acls");
    const int code = check_options(session->arguments, false);
    return code ? code : check_names(session->arguments);
}

int esk_acl_remove_command(struct esk_session *session) {
    struct esk_json_value root, acls;
    esk_call_begin(session, &esk_route_acl_delete);
    add_acls(session, "filters");
    int code = check_options(session->arguments, true);
    if (code == ESK_EXIT_DONE && !esk_arguments_given(session->arguments, "force")) {
        code = esk_row_confirm(session);
    }
    code = code ? code : esk_call_send(session, &root);
    if (code == ESK_EXIT_DONE && esk_json_find(&root, "acls", &acls) &&
        esk_json_count(&acls) == 0) {
        esk_print_error(ESK_EXIT_DONE, "warning: no ACL matches, so nothing was removed");
    }
    return code ? code : esk_row_print(session, &root);
}

/* --- Checking --- */

static void append_field(struct esk_buffer *out, const char *before,
                         const struct esk_json_value *object, const char *name) {
    const struct esk_slice text = esk_json_field_text(object, name);
    esk_buffer_append_text(out, before);
    esk_buffer_append(out, text.data, text.size);
}

void esk_acl_check_print(struct esk_session *session, const struct esk_json_value *root) {
    static const char *const parts[][2] = {{"\n  ", "permission"}, {" ", "principal"},
                                           {" ", "operation"},     {" on ", "pattern_type"},
                                           {" ", "resource_type"}, {" ", "resource_name"},
                                           {" from ", "host"}};
    struct esk_buffer *out = &session->out;
    struct esk_json_value acl, allowed = esk_listing_find(root, "allowed");
    const char *verdict = allowed.type != ESK_JSON_BOOL ? "The owner decides. "
                          : allowed.boolean             ? "Allowed. "
                                                        : "Refused. ";
    append_field(out, verdict, root, "reason");
    if (esk_json_find(root, "acl", &acl) && acl.type == ESK_JSON_OBJECT) {
        for (size_t i = 0; i < countof(parts); i++) {
            append_field(out, parts[i][0], &acl, parts[i][1]);
        }
    }
    if (esk_json_field_text(root, "key_id").size == 0) {
        esk_buffer_append_text(out, "\nNo key has this name, so only ACLs apply.");
    }
    esk_buffer_append_text(out, "\n");
}

int esk_acl_check_prepare(struct esk_session *session) {
    const char *resource = session->arguments->arguments[2], *colon = strchr(resource, ':');
    if (colon == nullptr && strcasecmp(resource, CLUSTER->option) != 0) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "the resource '%s' must be topic:NAME, group:NAME, "
                               "transactional-id:NAME, subject:NAME or cluster",
                               resource);
    }
    ESK_CLEANUP_FREE char *type = esk_text_format("%.*s", (int)strcspn(resource, ":"), resource);
    esk_call_add_text(session, "resource_type", type);
    esk_call_add_text(session, "resource_name", colon != nullptr ? colon + 1 : nullptr);
    return ESK_EXIT_DONE;
}

int esk_acl_check_conclude(struct esk_session *, const struct esk_json_value *root, int code) {
    return esk_json_field_bool(root, "allowed") ? code : ESK_EXIT_FAILED;
}
