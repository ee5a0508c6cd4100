/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a bucket. A file has lines NAME=VALUE with the variables' names in any case, so a
 * file of variables serves, and AWS's own with its profile [default]. No metadata service is asked.
 */
#include "store/store_private.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define FILE_BYTES_MAX (64u << 10)
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define FIELD(member)                                                                              \
    offsetof(struct eski_s3_keys, member), sizeof(((struct eski_s3_keys *)0)->member)

static const struct key_field {
    const char *name;
    size_t position, size;
} key_fields[] = {
    {"AWS_ACCESS_KEY_ID", FIELD(id)},
    {"AWS_SECRET_ACCESS_KEY", FIELD(secret)},
    {"AWS_SESSION_TOKEN", FIELD(token)},
    {0},
};

static enum esk_err set_key(struct eski_s3_keys *keys, const struct key_field *field,
                            const char *value, struct esk_error *error) {
    size_t length = 0;
    while (value[length] > ' ' && value[length] < 0x7f) {
        length++;
    }
    if (value[length] != '\0' || length >= field->size) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s is too long, or has a blank or an odd character", field->name);
    }
    memcpy((char *)keys + field->position, value, length + 1);
    return ESK_OK;
}

static char *without_wrapping(char *text) {
    static const char wrapping[] = " \t\"'";
    text += strspn(text, wrapping);
    for (size_t end = strlen(text); end > 0 && strchr(wrapping, text[end - 1]) != NULL;) {
        text[--end] = '\0';
    }
    return text;
}

/* What a line tells about a file in which no keys are found, or NULL. Nothing of it is quoted. */
static const char *cause_in_line(const char *line) {
    if (*line == '[' && strcmp(line, "[default]") != 0) {
        return "only the profile [default] is read, and it has another";
    }
    if (strcasestr(line, "Access key ID") != NULL && strpbrk(line, ",;") != NULL) {
        return "it is a CSV table; write the keys as lines NAME=VALUE";
    }
    return *line == '{' ? "it is JSON; write the keys as lines NAME=VALUE" : NULL;
}

static const char *missing_keys(const struct eski_s3_keys *keys) {
    if (keys->id[0] != '\0') {
        return keys->secret[0] != '\0' ? NULL : "AWS_SECRET_ACCESS_KEY is";
    }
    return keys->secret[0] != '\0' ? "AWS_ACCESS_KEY_ID is"
                                   : "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are";
}

static enum esk_err read_lines(const char *path, char *text, struct eski_s3_keys *keys,
                               struct esk_error *error) {
    enum esk_err err = ESK_OK;
    bool is_ours = true;
    const char *cause = NULL;
    text += strncmp(text, BYTE_ORDER_MARK, 3) == 0 ? 3 : 0;
    for (char *value; err == ESK_OK && (value = strsep(&text, "\r\n")) != NULL;) {
        char *name = without_wrapping(strsep(&value, "="));
        name += strncmp(name, "export ", 7) == 0 ? 7 : 0;
        cause = cause != NULL ? cause : cause_in_line(name);
        is_ours = *name == '[' ? strcmp(name, "[default]") == 0 : is_ours;
        for (const struct key_field *field = key_fields; field->name != NULL; field++) {
            if (is_ours && value != NULL && strcasecmp(name, field->name) == 0) {
                err = set_key(keys, field, without_wrapping(value), error);
            }
        }
    }
    if (err == ESK_OK && missing_keys(keys) != NULL) {
        return esk_fail(error, ESK_ERR_INVALID, "%s needed in %s: %s", missing_keys(keys), path,
                        cause != NULL ? cause : "it has no such line NAME=VALUE");
    }
    return err;
}

static enum esk_err read_file(struct esk_platform *platform, const char *path,
                              struct eski_s3_keys *keys, struct esk_error *error) {
    struct stat status;
    uint8_t *bytes;
    size_t size;
    if (stat(path, &status) != 0) {
        return esk_fail_errno(error, ESK_ERR_INVALID, errno, "%s", path);
    }
    if (!S_ISREG(status.st_mode) || (status.st_mode & 077) != 0) {
        return esk_fail(error, ESK_ERR_PERMISSION,
                        "%s must be a file that only its owner may read: chmod 600", path);
    }
    enum esk_err err = esk_file_load(platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK) {
        char *text = esk_realloc(bytes, size + 1);
        text[size] = '\0';
        err = strlen(text) == size ? read_lines(path, text, keys, error)
                                   : esk_fail(error, ESK_ERR_INVALID, "%s is not UTF-8 text", path);
        free(text);
    }
    return err;
}

enum esk_err eski_s3_keys_load(struct esk_platform *platform, const char *path,
                               struct eski_s3_keys *keys, struct esk_error *error) {
    *keys = (struct eski_s3_keys){0};
    enum esk_err err = path != NULL ? read_file(platform, path, keys, error) : ESK_OK;
    for (const struct key_field *field = key_fields; field->name != NULL; field++) {
        const char *value = eski_variable(field->name, NULL);
        if (path == NULL && value != NULL && err == ESK_OK) {
            err = set_key(keys, field, value, error);
        }
    }
    if (err == ESK_OK && missing_keys(keys) != NULL) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s needed in the environment, or in the file of --tier-keys",
                        missing_keys(keys));
    }
    return err;
}
