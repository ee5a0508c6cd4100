#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The one front of everything: see usage below. Needs sh; installs the packages it lacks.
set -eu

usage() {
    cat <<'TEXT'
usage: ./do COMMAND

  run [-- OPTIONS]   build and start a broker; OPTIONS go to it (-- --help lists them)
  build              build/release/esker (the broker) and build/release/esk (the tool)
  test [NAME]        build everything and run the tests, or all whose name has NAME in it
  quick              the unit tests, the style checks and a few scenarios: under a minute
  check              what CI runs: test, then further tests, linters, sanitizers, short fuzzing
  bench NAME         run one benchmark of bench/
  fuzz TARGET [ARGS] fuzz one target of tests/fuzz until it fails or is stopped
  sim [SEED]         simulate: one seed, or seeds 1 to 2,000
  faults [N [NAME]]  Kafka's clients against three nodes, under each fault N times (10); as root
  format             format all C sources
  bare [SUITE...]    try run and test in bare systems: bookworm and trixie by default; as root
  install [PREFIX]   install programs, manuals, completion, libesker; below /usr/local by default
  uninstall [PREFIX] remove what install put there; data and configuration stay
  package [FOLDER]   make a .deb, a tarball and an OCI image; in build/packages by default
TEXT
}

root=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd)
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)

packages() {
    sh "$root/tools/install-packages.sh" "$@"
}

# compile PRESET TARGET...: configures build/PRESET once, then builds. Shows ninja's progress to a
# terminal, else one line, and more if it fails.
compile() {
    preset=$1
    shift
    directory=$root/build/$preset
    if [ -f "$directory/CMakeCache.txt" ] &&
        ! grep -qxF "CMAKE_HOME_DIRECTORY:INTERNAL=$root" "$directory/CMakeCache.txt"; then
        rm -rf "$directory" # the tree was moved
    fi
    if [ ! -f "$directory/build.ninja" ]; then
        mkdir -p "$directory"
        (cd "$root" && cmake --preset "$preset") >"$directory/configure.log" 2>&1 || {
            cat "$directory/configure.log" >&2
            exit 1
        }
    fi
    if [ -t 1 ]; then
        ninja -C "$directory" "$@"
    else
        [ -f "$directory/build.log" ] ||
            echo "building $preset; this takes some minutes, and seconds the next time" >&2
        ninja -C "$directory" "$@" >"$directory/build.log" 2>&1 || {
            grep -v '^\[' "$directory/build.log" >&2
            exit 1
        }
    fi
}

# run_tests PRESET CTEST-ARGUMENT...
run_tests() {
    directory=$root/build/$1
    shift
    failed=$directory/Testing/Temporary/LastTestsFailed.log
    rm -f "$failed"
    # Tests wait for disks and deadlines about half of their time.
    ctest --test-dir "$directory" -j "$((2 * jobs))" --output-on-failure --no-tests=error "$@" || {
        status=$?
        [ ! -f "$failed" ] || sed "s|^[0-9]*:|FAILED in build/${directory##*/}: |" "$failed" >&2
        exit "$status"
    }
}

# introduce OPTION...: what someone needs who starts a broker for the first time.
introduce() {
    case " $* " in
    *" --help "* | *" --version "*) return ;;
    esac
    if [ $# -gt 0 ] || [ -n "${ESKER_BIND:-}${ESKER_CONFIG:-}" ]; then
        echo "starting the broker; the line 'listening' names its address, Ctrl-C stops it" >&2
        return
    fi
    cat >&2 <<'TEXT'

Esker starts; its address is http://127.0.0.1:9000, for Kafka's clients 127.0.0.1:9092.
Ctrl-C stops it.
  try              curl localhost:9000/healthz     README.md has a first session
  another port     ./do run -- --bind 127.0.0.1:9100
  a second broker  ./do run -- --bind 127.0.0.1:9100 --data-dir ./second

TEXT
}

# step TEXT: announces a step of the check. If the step fails, the last line of output names it.
step() {
    current_step=$*
    echo "== $current_step"
    trap '[ $? = 0 ] || echo "FAILED at the step: $current_step" >&2' EXIT
}

# at_most_a_folder ARGUMENT...: for commands that take one, and no option.
at_most_a_folder() {
    case $#:${1:-} in
    0: | 1:[!-]*) ;;
    1:-h | 1:--help)
        usage
        exit 0
        ;;
    *)
        usage >&2
        exit 2
        ;;
    esac
}

# The major version of clang-format or clang-tidy.
version() {
    "$1" --version 2>/dev/null | sed -n 's/.*version \([0-9]*\).*/\1/p'
}

c_sources() {
    find "$root/src" "$root/tests" "$root/bench" "$root/include" "$root/examples" \
        \( -name '*.c' -o -name '*.h' -o -name '*.cc' -o -name '*.inc' \) 2>/dev/null
}

fuzz_targets() {
    for source in "$root"/tests/fuzz/*_fuzz.c; do
        [ -e "$source" ] && basename "$source" _fuzz.c
    done
}

# fuzz TARGET LIBFUZZER-ARGUMENT...: new inputs go to build/fuzz/corpus, findings to build/fuzz.
fuzz() {
    target=$1
    shift
    mkdir -p "$root/build/fuzz/corpus/$target" "$root/tests/fuzz/corpus/$target"
    "$root/build/fuzz/tests/fuzz/${target}_fuzz" -timeout=10 -rss_limit_mb=4096 \
        -artifact_prefix="$root/build/fuzz/$target-" "$@" \
        "$root/build/fuzz/corpus/$target" "$root/tests/fuzz/corpus/$target"
}

# New Python: ruff for all, mypy for what is no test. ruff.toml has the files that are older.
check_python() {
    tools=$root/build/python
    [ -x "$tools/bin/mypy" ] || {
        python3 -m venv "$tools"
        "$tools/bin/pip" -q install "ruff>=0.9" "mypy>=1.14"
    }
    (
        cd "$root"
        "$tools/bin/ruff" check .
        "$tools/bin/ruff" check --show-files | grep '\.py$' | grep -v '/tests/' |
            MYPYPATH=bench:tools:tests xargs "$tools/bin/mypy" --strict --explicit-package-bases \
                --ignore-missing-imports --follow-imports=silent \
                --untyped-calls-exclude=lib --untyped-calls-exclude=peers \
                --untyped-calls-exclude=harness --implicit-reexport
    )
}

# What `./do test` does not do: other compilers, sanitizers, fuzzing.
check_further() {
    packages build test check
    step "tests that need other languages, a browser or root"
    run_tests release -L further
    step "Python"
    check_python
    if [ "$(version clang-format)" = 14 ]; then
        step "format"
        c_sources | xargs clang-format --dry-run -Werror
    else
        step "format: skipped, the sources follow clang-format 14"
    fi
    step "build with clang, for fuzzing"
    # shellcheck disable=SC2046 # a word each
    compile fuzz esker esk $(fuzz_targets | sed 's/$/_fuzz/')
    if [ "$(version clang-tidy)" = 14 ]; then
        step "clang-tidy"
        find "$root/src" -name '*.c' ! -name '*_test.c' |
            xargs -P "$jobs" -n 8 clang-tidy -p "$root/build/fuzz" --quiet 2>/dev/null
    else
        step "clang-tidy: skipped, its checks follow version 14"
    fi
    step "fuzz each target briefly, from a fixed seed"
    fuzz_targets | xargs -P "$jobs" -n 1 sh "$root/tools/fuzz_briefly.sh"
    step "tests under the address and undefined behaviour sanitizers"
    compile asan
    run_tests asan -L 'unit|scenario'
    step "tests under the thread sanitizer"
    compile tsan
    # Left out are the tests of the tool and of pages; the address sanitizer has run them.
    run_tests tsan -R '^(runtime|server|broker|scenario)' \
        -E '^scenario.(faults|esk_|atlas_routes|readme|programs|processor)'
}

[ $# -gt 0 ] || {
    usage >&2
    exit 2
}
command=$1
shift
case $command in
run)
    [ "${1:-}" != -- ] || shift
    packages build
    compile release esker esk
    introduce "$@"
    exec "$root/build/release/esker" "$@"
    ;;
build)
    packages build
    compile release esker esk
    ;;
test)
    packages build test
    compile release
    if [ $# -gt 0 ]; then
        run_tests release -R "$1"
    else
        run_tests release -LE further
    fi
    ;;
quick)
    packages build test
    compile release
    run_tests release -L 'unit|tools' -E '^server.connection.tls$'
    run_tests release -R '^scenario\.(status|kafka_agreed|es01_additions|groups|programs)$'
    ;;
check)
    step "./do test"
    sh "$root/do" test
    check_further
    ;;
bench)
    [ $# -gt 0 ] || {
        echo "usage: ./do bench NAME, where NAME is one of:" >&2
        for file in "$root"/bench/*.sh "$root"/bench/*_bench.py; do
            [ -e "$file" ] && echo "  $(basename "$file" | sed 's/_bench\.py$//; s/\.sh$//')" >&2
        done
        exit 2
    }
    packages build test
    compile release
    name=$1
    shift
    if [ -f "$root/bench/$name.sh" ]; then
        exec sh "$root/bench/$name.sh" "$@"
    elif [ -f "$root/bench/${name}_bench.py" ]; then
        exec python3 -B "$root/bench/${name}_bench.py" "$@"
    fi
    exec python3 -B "$root/bench/$name.py" "$@"
    ;;
fuzz)
    [ $# -gt 0 ] || {
        echo "usage: ./do fuzz TARGET, where TARGET is one of:" >&2
        fuzz_targets | sed 's/^/  /' >&2
        exit 2
    }
    packages build check
    compile fuzz "$1_fuzz"
    fuzz "$@"
    ;;
sim)
    packages build test
    compile release esk_sim
    if [ $# -gt 0 ]; then
        exec "$root/build/release/sim/esk_sim" --seed "$@"
    fi
    exec "$root/build/release/sim/esk_sim" --seeds 2000
    ;;
faults)
    packages build test check
    compile release esker esk
    rounds=${1:-10}
    case $rounds in
    *[!0-9]* | 0*)
        echo "usage: ./do faults [N [NAME...]], where N is a number of rounds" >&2
        exit 2
        ;;
    esac
    [ $# -eq 0 ] || shift
    ESKER_FAULT_ROUNDS=$rounds ESKER_FAULT_NAMES="$*" exec /usr/bin/python3 -B -m pytest -qsrs \
        -p no:cacheprovider "$root/tests/further/cluster_history_test.py"
    ;;
format)
    packages check
    if [ "$(version clang-format)" != 14 ]; then
        echo "the sources follow clang-format 14, Debian 12's; this is another" >&2
        exit 1
    fi
    c_sources | xargs clang-format -i
    ;;
bare)
    exec sh "$root/tools/try_bare.sh" "$@"
    ;;
install)
    at_most_a_folder "$@"
    packages build
    compile release esker esk libesker libesker_static
    tree=$(mktemp -d)
    trap 'rm -rf "$tree"' EXIT
    DESTDIR='' cmake --install "$root/build/release" --prefix "$tree" >/dev/null
    sh "$root/packaging/install.sh" "${1:-/usr/local}" "$tree"
    ;;
uninstall)
    at_most_a_folder "$@"
    exec sh "$root/packaging/install.sh" "${1:-/usr/local}"
    ;;
package)
    at_most_a_folder "$@"
    packages build package
    compile release esker esk libesker libesker_static
    exec python3 -B "$root/packaging/package.py" "$root/build/release" "${1:-$root/build/packages}"
    ;;
help | --help | -h)
    usage
    ;;
*)
    usage >&2
    exit 2
    ;;
esac
