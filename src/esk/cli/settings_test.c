/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the precedence of settings, which server they apply to, and the syntax of the profiles
 * file. */
#include "esk/cli/settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static char path[64];
static struct esk_arguments arguments;
static struct esk_settings settings;
static struct esk_error error;

static void write_bytes(const void *bytes, size_t size) {
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, size, file), size);
    fclose(file);
}

static void write_profiles(const char *text) {
    write_bytes(text, strlen(text));
}

static enum esk_err read_settings(const char *const *words) {
    char *argv[16] = {(char *)(uintptr_t)"esk"};
    int argc = 1;
    for (; words[argc - 1]; argc++) {
        argv[argc] = (char *)(uintptr_t)words[argc - 1];
    }
    esk_arguments_fini(&arguments);
    esk_settings_fini(&settings);
    assert_int_equal(esk_arguments_parse(&arguments, argc, argv, &error), ESK_OK);
    return esk_settings_init(&settings, &arguments, &error);
}
#define READ(...) read_settings((const char *const[]){"topic", "list", __VA_ARGS__, nullptr})

static int set_up(void **) {
    strcpy(path, "/tmp/settings_test.XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    close(fd);
    setenv("ESK_PROFILES", path, 1);
    unsetenv("ESK_SERVER");
    unsetenv("ESK_KEY");
    unsetenv("ESK_CA");
    unsetenv("ESK_PROFILE");
    unsetenv("ESK_BINARY_SERVER");
    return 0;
}

static int tear_down(void **) {
    esk_settings_fini(&settings);
    esk_arguments_fini(&arguments);
    memset(&arguments, 0, sizeof(arguments));
    unlink(path);
    return 0;
}

static void without_a_profile_there_are_defaults(void **) {
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.server, "http://127.0.0.1:9000");
    assert_null(settings.identity.key);
    assert_null(settings.binary_server);
    assert_false(settings.identity.insecure);
    assert_int_equal(settings.timeout_ms, 30000);
}

static void the_source_with_highest_precedence_wins(void **) {
    write_profiles("# mine\n[default]\nserver = http://a:1\n key=one \n\n"
                   "[far]\r\nserver=https://b:2\r\nca = /ca file\ntimeout = 5s\n"
                   "insecure = true\nbinary-server = b:3\n");
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.server, "http://a:1");
    assert_string_equal(settings.identity.key, "one");
    assert_int_equal(READ("--profile", "far"), ESK_OK);
    assert_string_equal(settings.server, "https://b:2");
    assert_string_equal(settings.identity.ca, "/ca file");
    assert_string_equal(settings.binary_server, "b:3");
    assert_int_equal(settings.timeout_ms, 5000);
    assert_true(settings.identity.insecure);
    assert_null(settings.identity.key);
    setenv("ESK_PROFILE", "far", 1);
    setenv("ESK_SERVER", "http://c:3", 1);
    assert_int_equal(READ("--timeout", "1s"), ESK_OK);
    assert_string_equal(settings.server, "http://c:3");
    assert_int_equal(settings.timeout_ms, 1000);
    assert_int_equal(READ("--server", "http://d:4", "--key", "k"), ESK_OK);
    assert_string_equal(settings.server, "http://d:4");
    assert_string_equal(settings.identity.key, "k");
}

static void refuse(const char *text) {
    if (!strstr(error.text, text)) {
        fail_msg("'%s' is not in '%s'", text, error.text);
    }
}

static void errors_name_their_source(void **) {
    write_profiles("[default]\nserver http://a:1\n");
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 2: expected [SECTION] or NAME = VALUE");
    write_profiles("[default]\n\nserve = http://a:1\n");
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 3: the valid settings are server,");
    write_profiles("[default\n");
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    write_profiles("[default]\ntimeout = soon\n");
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    write_profiles("[default]\nserver = http://a:1\n[other]\nserve = wrong\n");
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 4: the valid settings are server,");
    write_profiles("");
    assert_int_equal(READ("--profile", "none"), ESK_ERR_NOT_FOUND);
    refuse("has no [none]");
    assert_int_equal(READ("--binary-server", "localhost"), ESK_ERR_INVALID);
    refuse("--binary-server 'localhost': expected HOST:PORT");
    assert_int_equal(READ("--binary-server", "[::1]"), ESK_ERR_INVALID);
    assert_int_equal(READ("--binary-server", "[::1]:9001"), ESK_OK);
    assert_int_equal(READ("--cert", "x"), ESK_ERR_INVALID);
    assert_int_equal(READ("--key", "a\nb"), ESK_ERR_INVALID);
}

/* Each source names a server and a key; the source with the higher precedence supplies both. */
static void a_key_goes_to_the_server_it_was_set_for(void **) {
    write_profiles("[default]\nserver = http://d:1\nkey = of-d\nca = d.pem\ninsecure = true\n"
                   "binary-server = d:2\n"
                   "[p]\nserver = https://p:1\nkey = of-p\nca = p.pem\ncert = p\ncert-key = q\n"
                   "[open]\nserver = http://open:1\n[bare]\nkey = of-bare\n");
    setenv("ESK_SERVER", "http://e:1", 1);
    setenv("ESK_KEY", "of-e", 1);
    static const struct {
        const char *words[3];
        const char *server;
        const char *key; /* nullptr if no configured key applies. */
    } cases[] = {
        {{"--json"}, "http://e:1", "of-e"},
        {{"--profile", "p"}, "https://p:1", "of-p"},
        {{"--profile", "open"}, "http://open:1", nullptr},
        {{"--server", "http://o:1"}, "http://o:1", nullptr},
        {{"--server", "http://e:1/"}, "http://e:1/", "of-e"},
        {{"--server", "http://D:1"}, "http://D:1", "of-d"},
        {{"--server", "https://d:1"}, "https://d:1", nullptr},
        {{"--profile", "bare"}, "http://e:1", "of-e"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        assert_int_equal(READ(cases[i].words[0], cases[i].words[1]), ESK_OK);
        assert_string_equal(settings.server, cases[i].server);
        if (cases[i].key) {
            assert_string_equal(settings.identity.key, cases[i].key);
        } else {
            assert_null(settings.identity.key);
        }
        assert_int_equal(settings.identity.is_key_withheld, !cases[i].key);
    }
    assert_int_equal(READ("--profile", "p", "--server", "http://o:1", "--key", "k"), ESK_OK);
    assert_string_equal(settings.identity.key, "k");
    assert_null(settings.identity.ca);
    assert_null(settings.identity.cert);
    unsetenv("ESK_SERVER"); /* ESK_KEY now applies to any server. */
    assert_int_equal(READ("--profile", "open"), ESK_OK);
    assert_string_equal(settings.identity.key, "of-e");
    unsetenv("ESK_KEY");
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.identity.key, "of-d");
    assert_string_equal(settings.identity.ca, "d.pem");
}

static void the_binary_server_is_of_the_same_broker(void **) {
    write_profiles("[default]\nserver = http://d:1\nkey = of-d\nbinary-server = d:2\n"
                   "[p]\nserver = http://p:1\nkey = of-p\n");
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.binary_server, "d:2");
    assert_string_equal(settings.binary_identity.key, "of-d");
    assert_int_equal(READ("--server", "http://o:1"), ESK_OK);
    assert_null(settings.binary_server);
    assert_null(settings.binary_identity.key);
    assert_int_equal(READ("--profile", "p", "--binary-server", "p:7"), ESK_OK);
    assert_string_equal(settings.binary_identity.key, "of-p");
    assert_int_equal(READ("--profile", "p", "--binary-server", "x:9001"), ESK_OK);
    assert_null(settings.binary_identity.key);
    assert_true(settings.binary_identity.is_key_withheld);
    assert_string_equal(settings.identity.key, "of-p");
    setenv("ESK_BINARY_SERVER", "e:9", 1);
    assert_int_equal(READ("--profile", "p"), ESK_OK);
    assert_null(settings.binary_server);
    assert_string_equal(settings.binary_identity.key, "of-p");
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.binary_server, "e:9");
    assert_null(settings.binary_identity.key);
    assert_string_equal(settings.identity.key, "of-d");
}

static void unambiguous_profile_variants_are_accepted(void **) {
    static const char *const files[] = {
        "\xef\xbb\xbf[default]\nserver = http://a:1\nkey = k\ninsecure = true\n",
        "[default]\r\nserver = http://a:1\r\nkey = k\r\ninsecure = true\r\n",
        "[default]\rserver = http://a:1\rkey = k\rinsecure = true\r",
        "\n  [ Default ]  # mine\n\n\tServer=\"http://a:1\"\n key = 'k'\n insecure=YES",
        "[DEFAULT]\nserver = http://a:1 ; the one here\nkey =\xc2\xa0k \ninsecure = on # test\n",
        "[Default]\nserver = http://b:1\n[default]\nserver = http://a:1\nkey = k\ninsecure=1\n",
    };
    for (size_t i = 0; i < countof(files); i++) {
        write_profiles(files[i]);
        assert_int_equal(READ("--json"), ESK_OK);
        assert_string_equal(settings.server, "http://a:1");
        assert_string_equal(settings.identity.key, "k");
        assert_true(settings.identity.insecure);
    }
    write_profiles("[default]\nca = \"/a # b\"\ninsecure = false\nkey =\n");
    assert_int_equal(READ("--json"), ESK_OK);
    assert_string_equal(settings.identity.ca, "/a # b");
    assert_false(settings.identity.insecure);
    assert_null(settings.identity.key);
}

static void malformed_profiles_are_rejected(void **) {
    static const struct {
        const char *text;
        const char *problem;
    } files[] = {
        {"server = http://a:1\n", ", line 1: no [SECTION] is above it"},
        {"[default]\nserver = ftp://a:1\n", ", line 2: 'ftp://a:1' is not a server address"},
        {"[default]\nserver =\n", ", line 2: server has no value"},
        {"[default]\nserver = \"http://a:1\n", ", line 2: a closing quote is missing"},
        {"[default]\nserver = 'http://a:1' b\n",
         ", line 2: unexpected text after the closing quote"},
        {"[default]\nkey = \xe2\x80\x9ck\xe2\x80\x9d\n", ", line 2: key: it contains an invalid"},
        {"[default]\nkey = a b\n", ", line 2: key: it contains an invalid"},
        {"[default]\ninsecure = maybe\n", ", line 2: insecure: expected true or false"},
        {"[default]\nbinary-server = a\n", ", line 2: binary-server: expected HOST:PORT"},
        {"[default]\ntimeout = soon\n", ", line 2: timeout: expected 1ms to 1h, not soon"},
        {"[default]\nkey = a\nkey = b\n", ", line 3: this setting is given twice: key"},
        {"[Default]\n[DEFAULT]\n",
         ", line 2: an earlier section has the same name apart from case"},
    };
    for (size_t i = 0; i < countof(files); i++) {
        write_profiles(files[i].text);
        assert_int_equal(READ("--json"), ESK_ERR_INVALID);
        refuse(files[i].problem);
        refuse(path);
    }
    static const char little[] = "\xff\xfe[\0d\0]\0\r\0\n";
    static const char big[] = "\0[\0d\0]\0\r\0\n";
    write_bytes(little, sizeof(little));
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 1: UTF-16 is not taken; save it as UTF-8");
    write_bytes(big, sizeof(big) - 1);
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 1: UTF-16 is not taken");
    write_bytes("[default]\n\0", 11);
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(", line 2: it has a zero byte");
    unlink(path);
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse(": No such file or directory");
    setenv("ESK_PROFILES", "/", 1);
    assert_int_equal(READ("--json"), ESK_ERR_INVALID);
    refuse("profiles in /: Is a directory");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(without_a_profile_there_are_defaults, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_source_with_highest_precedence_wins, set_up, tear_down),
        cmocka_unit_test_setup_teardown(errors_name_their_source, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_key_goes_to_the_server_it_was_set_for, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_binary_server_is_of_the_same_broker, set_up, tear_down),
        cmocka_unit_test_setup_teardown(unambiguous_profile_variants_are_accepted, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(malformed_profiles_are_rejected, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
