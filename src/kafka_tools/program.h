/* SPDX-License-Identifier: Apache-2.0 */
/* What all of Kafka's commands share: memory, failure, flags and clients' properties.
 *
 * The program has one thread and runs one command. A failure therefore ends the process, and memory
 * comes from an arena that is not freed. The two commands that run for long switch to arenas of
 * their own, and reset those. */
#pragma once

#include "base/memory.h"
#include "base/min_max.h"
#include "base/regex.h"
#include "security/java/properties.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct esk_tool {
    const char *name;
    /* Each flag has a blank on both sides. It ends in "=" if it takes a value, in "?" if it may. */
    const char *flags;
    const char *operands; /* For --help; may be nullptr. */
    void (*run)(void);
};
#define ESK_TOOL_CLIENT_FLAGS " bootstrap-server= command-config= "
extern const struct esk_tool esk_tool_api_versions, esk_tool_cluster, esk_tool_configs,
    esk_tool_consumer, esk_tool_cub, esk_tool_groups, esk_tool_offsets, esk_tool_producer,
    esk_tool_quorum, esk_tool_storage, esk_tool_topics;

/* --- program.c --- */

extern struct esk_arena *esk_tool_arena;
/* If it is set, a failure's message also goes to the standard output, after this text. */
extern const char *esk_tool_failure_prefix;

/* Prints the message, and exits with 1. */
[[gnu::format(printf, 1, 2)]] [[noreturn]]
void esk_tool_fail(const char *format, ...);
[[gnu::format(printf, 1, 2)]]
char *esk_tool_format(const char *format, ...);
char *esk_tool_text(struct esk_slice bytes); /* A null slice gives "". */
/* Returns the text before the separator, and moves *rest behind it, or to nullptr if there is none.
 * Returns nullptr if *rest is nullptr. */
char *esk_tool_split(const char **rest, const char *separator);
/* Fails unless the text is a number in the range. `what` names it. */
int64_t esk_tool_number(const char *text, const char *what, int64_t min, int64_t max);
/* Compiles a pattern of topics, in which a comma separates alternatives too. nullptr matches all.
 */
struct esk_regex *esk_tool_pattern(const char *text);
int64_t esk_tool_now_ms(void); /* A monotonic time. */
int64_t esk_tool_wall_ms(void);
void esk_tool_random(void *bytes, size_t size);

/* These work on any struct with `items` and `count`, such as the arrays of Kafka's messages. */
void *esk_tool_append(const void *items, int32_t *count, const void *item, size_t size);
#define ESK_ADD(array, ...)                                                                        \
    ((array).items =                                                                               \
         esk_tool_append((array).items, &(array).count, (typeof (*(array).items)[]){__VA_ARGS__},  \
                         sizeof(*(array).items)))
/* NOLINTBEGIN(bugprone-macro-parentheses): `item` is declared here. */
#define ESK_EACH(item, array)                                                                      \
    for (auto item = (array).items; item != nullptr && item - (array).items < (array).count; item++)
/* NOLINTEND(bugprone-macro-parentheses) */
/* Returns the last item without its const, which the comma removes. */
#define ESK_LAST(array)                                                                            \
    ((typeof(((void)0, *(array).items)) *)(uintptr_t)&(array).items[(array).count - 1])
#define ESK_SORT(array, compare)                                                                   \
    ((array).count > 1 ? qsort((void *)(uintptr_t)(array).items, (size_t)(array).count,            \
                               sizeof(*(array).items), compare)                                    \
                       : (void)0)

struct esk_texts {
    const char **items;
    int32_t count;
};
int esk_tool_compare_texts(const void *one, const void *other); /* For items that begin with one. */
const char *esk_tool_join(const int32_t *numbers, int32_t count);

/* --- flags.c --- */

/* Fails at a flag that the tool lacks, and exits after --help or --version. */
void esk_flags_parse(const struct esk_tool *tool, char **words);
/* These mark a flag as used. `names` may list several spellings, separated by blanks. */
struct esk_texts esk_flag_values(const char *names);
const char *esk_flag_value(const char *names); /* nullptr if it is not given. */
const char *esk_flag_required(const char *names);
bool esk_flag_given(const char *names);
int64_t esk_flag_number(const char *names, int64_t otherwise, int64_t min, int64_t max);
/* Returns the one flag of `names` that is given, and fails unless there is exactly one. */
const char *esk_flag_choice(const char *names, const char *what);
const char *esk_flag_operand(const char *what); /* Returns the next word that is no flag. */

/* Adds the properties of the file and the NAME=VALUE pairs that these flags give. `kind` keeps a
 * client's properties apart from those of a formatter or reader. */
enum esk_property_kind { ESK_OF_CLIENT, ESK_OF_FORMAT };
void esk_properties_add(enum esk_property_kind kind, const char *file_flags, const char *flags);
/* These mark a property as used. */
const char *esk_property_value(enum esk_property_kind kind, const char *name,
                               const char *otherwise);
bool esk_property_is_true(enum esk_property_kind kind, const char *name, bool otherwise);

/* Fails if a flag or a property has not been used, so that none is ignored. A client's file often
 * serves other programs too, so its properties cause only a warning unless they concern security.
 * Every request calls this, so a command reads all that it needs before its first one. */
void esk_flags_check_used(void);
