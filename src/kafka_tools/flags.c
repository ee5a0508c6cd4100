/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a command's flags and properties, and notes which of them the command has used. */
#include "kafka_tools/program.h"

#include "base/words.h"

#include <fnmatch.h>
#include <strings.h>

#define MANUAL "docs/reference/kafka-commands.md"

struct given {
    const char *name, *value; /* An operand has the name "". */
    bool is_used, is_from_file;
};
static struct {
    struct given *items;
    int32_t count;
} flags, properties[2];

static bool is_listed(const char *list, const char *name, const char *ending) {
    return strstr(esk_tool_format(" %s ", list), esk_tool_format(" %s%s ", name, ending)) !=
           nullptr;
}

[[noreturn]]
static void print_help(const struct esk_tool *tool) {
    printf("Usage: %s %s%sFLAG...\nEsker's version of this command has these flags; see " MANUAL
           ".\n",
           tool->name, tool->operands ?: "", tool->operands != nullptr ? " " : "");
    const char *rest = tool->flags;
    for (const char *flag; (flag = esk_tool_split(&rest, " ")) != nullptr;) {
        const int size = (int)strcspn(flag, "=?");
        if (size > 0) {
            printf("  %s%.*s%s\n", size > 1 ? "--" : "-", size, flag,
                   flag[size] == '='   ? " VALUE"
                   : flag[size] == '?' ? " [VALUE]"
                                       : "");
        }
    }
    exit(0);
}

/* Allows the command's flags, and returns their names in the same order. */
static struct esk_texts allow_flags(const struct esk_tool *tool, struct esk_words *line) {
    struct esk_texts names = {0};
    const char *rest = esk_tool_format("%s help h version", tool->flags);
    for (char *flag; (flag = esk_tool_split(&rest, " ")) != nullptr;) {
        char *ending = flag + strcspn(flag, "=?");
        if (ending > flag) {
            esk_words_allow(line, flag, '\0',
                            *ending == '='   ? ESK_WORD_VALUE
                            : *ending == '?' ? ESK_WORD_OPTIONAL_VALUE
                                             : ESK_WORD_NO_VALUE);
            *ending = '\0';
            ESK_ADD(names, flag);
        }
    }
    return names;
}

void esk_flags_parse(const struct esk_tool *tool, char **words) {
    struct esk_words line = {.count = 1, .texts = words - 1, .allows_one_dash = true};
    while (line.texts[line.count] != nullptr) {
        line.count++;
    }
    const struct esk_texts names = allow_flags(tool, &line);
    for (struct esk_word word; esk_words_next(&line, &word);) {
        const char *text = line.texts[word.position];
        if (word.kind == ESK_WORD_UNKNOWN) {
            esk_tool_fail(
                "Esker's %s has no flag %.*s; %s", tool->name, (int)strcspn(text, "="), text,
                strstr(text, "-zookeeper") ? "use --bootstrap-server" : "--help lists its flags");
        }
        const char *name = word.kind == ESK_WORD_OPERAND ? "" : names.items[word.option];
        if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0) {
            print_help(tool);
        } else if (strcmp(name, "version") == 0) {
            printf("Esker " ESK_VERSION "\n");
            exit(0);
        } else if (word.kind == ESK_WORD_LACKS_VALUE) {
            esk_tool_fail("--%s needs a value", name);
        } else if (word.kind == ESK_WORD_HAS_EXCESS_VALUE) {
            esk_tool_fail("--%s takes no value", name);
        } else if (word.value == nullptr && is_listed(tool->flags, name, "?")) {
            word.value = esk_words_take_unless(&line, "-");
        }
        ESK_ADD(flags, {.name = name, .value = word.value ?: ""});
    }
    esk_words_fini(&line);
}

struct esk_texts esk_flag_values(const char *names) {
    struct esk_texts values = {0};
    ESK_EACH(flag, flags) {
        if (*flag->name != '\0' && is_listed(names, flag->name, "")) {
            flag->is_used = true;
            ESK_ADD(values, flag->value);
        }
    }
    return values;
}

const char *esk_flag_value(const char *names) {
    const struct esk_texts values = esk_flag_values(names);
    if (values.count > 1) {
        esk_tool_fail("--%s is given more than once", esk_tool_split(&names, " "));
    }
    return values.count > 0 ? values.items[0] : nullptr;
}

const char *esk_flag_required(const char *names) {
    const char *value = esk_flag_value(names);
    if (value == nullptr) {
        esk_tool_fail("--%s is missing", esk_tool_split(&names, " "));
    }
    return value;
}

bool esk_flag_given(const char *names) {
    return esk_flag_values(names).count > 0;
}

int64_t esk_flag_number(const char *names, int64_t otherwise, int64_t min, int64_t max) {
    const char *value = esk_flag_value(names);
    return value != nullptr
               ? esk_tool_number(value, esk_tool_format("--%s", esk_tool_split(&names, " ")), min,
                                 max)
               : otherwise;
}

const char *esk_flag_choice(const char *names, const char *what) {
    const char *chosen = nullptr, *all = "";
    unsigned count = 0;
    for (const char *name; (name = esk_tool_split(&names, " ")) != nullptr;) {
        all = esk_tool_format("%s --%s", all, name);
        if (esk_flag_given(name)) {
            chosen = name;
            count++;
        }
    }
    if (count != 1) {
        esk_tool_fail("give exactly one %s:%s", what, all);
    }
    return chosen;
}

const char *esk_flag_operand(const char *what) {
    ESK_EACH(flag, flags) {
        if (*flag->name == '\0' && !flag->is_used) {
            flag->is_used = true;
            return flag->value;
        }
    }
    esk_tool_fail("%s is missing", what);
}

void esk_properties_add(enum esk_property_kind kind, const char *file_flags,
                        const char *pair_flags) {
    const char *path = esk_flag_value(file_flags);
    struct esk_property *line = nullptr;
    struct esk_error error;
    if (path != nullptr && esk_properties_load(esk_tool_arena, path, &line, &error) != ESK_OK) {
        esk_tool_fail("%s", error.text);
    }
    for (; line != nullptr; line = line->next) {
        ESK_ADD(properties[kind], {.name = line->name, .value = line->value, .is_from_file = true});
    }
    const struct esk_texts pairs = esk_flag_values(pair_flags);
    ESK_EACH(pair, pairs) {
        const char *value = *pair, *name = esk_tool_split(&value, "=");
        ESK_ADD(properties[kind], {.name = name, .value = value ?: ""});
    }
}

const char *esk_property_value(enum esk_property_kind kind, const char *name,
                               const char *otherwise) {
    ESK_EACH(property, properties[kind]) {
        if (strcmp(property->name, name) == 0) {
            property->is_used = true;
            otherwise = property->value;
        }
    }
    return otherwise;
}

bool esk_property_is_true(enum esk_property_kind kind, const char *name, bool otherwise) {
    const char *value = esk_property_value(kind, name, otherwise ? "true" : "false");
    if (strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0) {
        esk_tool_fail("%s must be true or false", name);
    }
    return strcasecmp(value, "true") == 0;
}

void esk_flags_check_used(void) {
    ESK_EACH(flag, flags) {
        if (!flag->is_used && *flag->name == '\0') {
            esk_tool_fail("'%s' belongs to no flag", flag->value);
        } else if (!flag->is_used) {
            esk_tool_fail("--%s does not go with the other flags; remove it", flag->name);
        }
    }
    for (unsigned kind = ESK_OF_CLIENT; kind <= ESK_OF_FORMAT; kind++) {
        ESK_EACH(property, properties[kind]) {
            const char *name = property->name;
            if (property->is_used) {
                continue;
            }
            if (kind == ESK_OF_FORMAT || !property->is_from_file ||
                fnmatch("@(ssl|sasl|security).*", name, FNM_EXTMATCH) == 0) {
                esk_tool_fail("the property %s is not supported; remove it, or see " MANUAL, name);
            }
            fprintf(stderr, "Warning: the property %s has no effect on this command.\n", name);
            property->is_used = true;
        }
    }
}
