# SPDX-License-Identifier: Apache-2.0
"""Each language's linter refuses a faulty new file, and leaves the older files alone."""
import pathlib
import shutil
import subprocess
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
import lint_languages

MANIFESTS = {"go.mod": "module sample\n\ngo 1.27\n",
             "Cargo.toml": '[package]\nname = "sample"\nversion = "0.1.0"\nedition = "2024"\n'
                           '[lib]\npath = "new.rs"\n'}
GO = 'package sample\n\nimport "fmt"\n\nfunc {}() {{ fmt.Printf("%d", {}) }}\n'
JS = "/** @param {{number}} n */\nconst twice = (n) => 2 * n;\nexport const a = twice({});\n"
JAVA = "class New {{ java.util.List{} names; org.apache.kafka.common.Uuid id; }}\n"
WORKFLOW = ("on: push\njobs:\n  a:\n    runs-on: ubuntu-24.04\n    steps:\n"
            "      - run: echo ${{{{ github.{} }}}}\n")
SAMPLES = [
    ("npx --version", "new.js", "export const a = 1;\n", "debugger;\n", "noDebugger"),
    ("npx --version", "new.mjs", JS.format("1"), JS.format('"a"'), "TS2345"),
    ("mvn --version", "New.java", JAVA.format("<String>"), JAVA.format(""), "[rawtypes]"),
    ("actionlint --version", "workflows/new.yml", WORKFLOW.format("sha"), WORKFLOW.format("hash"),
     'property "hash" is not defined'),
    ("shellcheck --version", "new.sh", '#!/bin/sh\nls "$1"\n', "#!/bin/sh\nls $1\n", "SC2086"),
    ("shellcheck --version", "new", '#!/bin/sh\nls "$1"\n', "#!/bin/sh\nls $1\n", "SC2086"),
    ("go version", "new.go", GO.format("New", "1"), GO.format("New", '"a"'), "wrong type"),
    ("cargo clippy --version", "new.rs", "pub fn a() -> u8 { 1 }\n",
     "pub fn a() -> u8 { return 1; }\n", "unneeded `return`"),
]


@pytest.mark.parametrize("probe, name, clean, faulty, finding", SAMPLES,
                         ids=[sample[1] for sample in SAMPLES])
def test_only_the_faults_of_a_new_file_are_reported(tmp_path, probe, name, clean, faulty, finding):
    words = probe.split()
    if not shutil.which(words[0]) or subprocess.run(words, check=False).returncode:
        pytest.skip(f"`{probe}` does not run")
    for manifest, text in MANIFESTS.items():
        (tmp_path / manifest).write_text(text)
    (tmp_path / "old.go").write_text(GO.format("Old", '"a"'))
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text(clean)
    assert lint_languages.lint([tmp_path / name]) == []
    (tmp_path / name).write_text(faulty)
    assert finding in "".join(lint_languages.lint([tmp_path / name]))
