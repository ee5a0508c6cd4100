# SPDX-License-Identifier: Apache-2.0
"""The programs run on every processor of their architecture: instructions that came later stand in
functions whose names say so, and whose callers ask the processor."""
import base64
import os
import pathlib
import platform
import re
import shutil
import subprocess

import pytest

from harness.broker import esker_binary

BUILD = pathlib.Path(os.environ.get("ESKER_BUILD", pathlib.Path(esker_binary()).parent))

# What x86-64 had not from the start, by the mnemonics of objdump: SSE3, SSSE3, SSE4, AVX, BMI and
# the rest. `tzcnt` is not there: older processors run it as `bsf`, and compilers count on that.
LATER = re.compile(r"""
    addsubp[sd]|h(add|sub)p[sd]|lddqu|mov(d|sh|sl)dup|fisttp\w*
    |pshufb|ph(add|sub)\w+|pmaddubsw|pmulhrsw|psign[bwd]|palignr|pabs[bwd]
    |p?blend\w+|pmul(ld|dq)|dpp[sd]|ptest|pmov[sz]x\w+|p(extr|insr)[bdq]|round[ps][sd]|packusdw
    |pcmp(eq|gt)q|pm(in|ax)(sb|uw|ud|sd)|mpsadbw|phminposuw|extractps|insertps|movntdqa
    |pcmp[ei]str[im]|crc32\w*|popcnt\w*|lzcnt\w*|movbe\w*|cmpxchg16b
    |andn|bextr|bls(i|r|msk)|bzhi|mulx|pdep|pext|rorx|s(ar|hl|hr)x|ad[co]x
    |aes\w+|sha(1|256)\w+|pclmul\w+|v(?!err|erw)\w+
    """, re.VERBOSE)
# Ours, and those of the crate that gives raft-rs its random numbers.
CHOSEN = re.compile(r"_(ssse3|sse42|bmi2)(\.\w+)*$|rand_chacha.*impl_(ssse3|sse41|avx)")


@pytest.mark.skipif(platform.machine() != "x86_64" or not shutil.which("objdump"),
                    reason="reads the disassembly of x86-64")
@pytest.mark.parametrize("program", [
    pytest.param("esker", marks=pytest.mark.slow), "esk", "libesker.so"])
def test_later_instructions_stand_in_functions_that_are_chosen(program):
    path = BUILD / program
    if not path.exists():
        pytest.skip(f"{program} is not built")
    command = ["objdump", "--disassemble", "--no-show-raw-insn", str(path)]
    function, found, chosen = "", set(), 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout:
            if line.endswith(">:\n"):
                function = line.split("<", 1)[1][:-3]
                continue
            parts = line.split("\t")
            words = parts[1].split() if len(parts) > 1 else []
            if words and LATER.fullmatch(words[0]):
                if CHOSEN.search(function):
                    chosen += 1
                else:
                    found.add(f"{function}: {words[0]}")
    assert process.returncode == 0
    assert not found
    assert program != "esker" or chosen > 0  # else this test reads nothing


@pytest.mark.skipif(not shutil.which("qemu-x86_64"), reason="needs qemu-user")
def test_the_oldest_processor_runs_it(make_broker):
    version = subprocess.run([esker_binary(), "--version"], capture_output=True, text=True,
                             check=True)
    if "test hooks" in version.stdout:
        pytest.skip("a build with sanitizers asks for more memory than qemu gives")
    broker = make_broker("--shards", "1", wrapper=("qemu-x86_64", "-cpu", "qemu64"))
    client = broker.client()
    client.create_topic("t")
    value = "long enough for a block " * 50
    client.produce("t", value)
    record = client.get("/topics/t/consume?partition=0&offset=0&encoding=base64").json["records"][0]
    assert base64.b64decode(record["value"]).decode() == value
