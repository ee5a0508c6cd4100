# SPDX-License-Identifier: Apache-2.0
"""A declaration, a comment or a string does not count as a use of a function."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
from check_unused import unused

SOURCE = """\
struct esk_thing *esk_dead(void);
struct esk_thing *
esk_dead(void) { /* esk_dead() */
    return esk_called('"', "esk_dead()");
}
static inline void *esk_called(char a, char *b) {}
void eski_in_table(void) {}
"""


def test_only_the_function_without_callers_is_named():
    assert unused({"a.c": SOURCE}, ["void (*table[])(void) = {eski_in_table};"]) == [
        "a.c: nothing calls esk_dead; delete it"]
