# SPDX-License-Identifier: Apache-2.0
"""Makes the manual pages and the completion for bash, zsh and fish, below share/, from
definitions/esk.toml and definitions/options.toml."""
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parent))
import generate_esk  # noqa: E402
import generate_options  # noqa: E402
import manual_pages  # noqa: E402
import shell_completion  # noqa: E402


def completion(name, global_options, program):
    return {
        f"share/bash-completion/completions/{name}":
            shell_completion.bash(name, global_options, program),
        f"share/zsh/site-functions/_{name}": shell_completion.zsh(name, global_options, program),
        f"share/fish/vendor_completions.d/{name}.fish":
            shell_completion.fish(name, global_options, program),
    }


def entries(command):
    """The command for completion; one that passes on, for each command that its detail shows."""
    name = command["name"]
    if command.get("passes_on"):
        shown = re.findall(rf"^esk {name} ([a-z]+)\b.*?: ([^.:]*)", command["detail"], re.MULTILINE)
        return [(f"{name} {second}", summary, []) for second, summary in shown]
    return [(name, command["summary"], command.get("option", []))]


def render(esk_table, options):
    """{path below the output directory: text}; esk_table is (global options, commands)."""
    global_options, commands = esk_table
    program = [entry for command in commands for entry in entries(command)]
    files = {f"share/man/man1/{name}": text
             for name, text in manual_pages.esk_pages(global_options, commands).items()}
    files["share/man/man1/esker.1"] = manual_pages.esker_page(options)
    files |= completion("esk", global_options, program)
    files |= completion("esker", options, [("", "", [])])
    return files


def generate(root):
    folder = root / "definitions"
    return render(generate_esk.load((folder / "esk.toml").read_text("utf-8")),
                  generate_options.load((folder / "options.toml").read_text("utf-8")))
