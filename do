#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The one front of everything: see usage below. Needs sh; installs the packages and tools it lacks.
set -eu

usage() {
    cat <<'TEXT'
usage: ./do COMMAND

  run [-- OPTIONS]   build and start a broker; OPTIONS go to it (-- --help lists them)
  build              build/release/esker (the broker) and build/release/esk (the tool)
  test [NAME]        build everything and run the main tests, or all whose name has NAME in it
  check [PART...]    what CI runs: all scenarios, linters, a sanitizer, fuzzing and simulation
  check --full       all parts, with new seeds; it resumes where it stopped (see check --help)
  coverage [NAME]    report the lines and branches that the tests run, or those with NAME in them
  bench NAME         run one benchmark of bench/
  bench release      measure all published figures; --record publishes them, and resumes; as root
  fuzz TARGET [ARGS] fuzz one target of tests/fuzz until it fails or is stopped
  sim [SEED]         simulate: one seed, or seeds 1 to 2,000
  faults [N [NAME]]  Kafka's clients against three nodes, under each fault N times (10); as root
  soak MINUTES [SEED] the same faults in random order, with a check for leaks; as root
  setup [GROUP...]   only install the packages and tools for: build (the default), test, check,
                     package or docs
  exec COMMAND...    run a command with those tools and the Python environment on the PATH
  format             format all C sources
  generate           update the pages, alert rules and dashboard that come from definitions/
  docs               build the manual as a site with a search, in build/site
  screenshots        take the README's picture of the console again, in docs/images
  bare [SUITE...]    try run and test in bare systems: Debian 12, 13 and Ubuntu 24.04; as root
  record FOLDER      record this release's stored data and interfaces in tests/data/FOLDER
  install [PREFIX]   install programs, manuals, completion, libesker; below /usr/local by default
  uninstall [PREFIX] remove what install put there; data and configuration stay
  package [FOLDER]   make a .deb, a tarball, a wheel and an OCI image; in build/packages by default
  package --arm64    cross-compile them for arm64; a FOLDER may follow
TEXT
}

root=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd -P)
. "$root/tools/setup/path.sh"

packages() {
    sh "$root/tools/install-packages.sh" "$@"
    # A version manager's python3 would fail, because it lacks the release of .python-version.
    "$(PATH=/usr/bin:$PATH && command -v python3)" -B "$root/tools/setup/install_tools.py" "$@"
    hash -r
}

compile() {
    sh "$root/tools/compile.sh" "$@"
}

run_tests() {
    sh "$root/tools/run_tests.sh" "$@"
}

# run_with_hooks NAME: runs a further test with the debug build, whose disks can be made to hang.
run_with_hooks() {
    packages build test check
    compile debug esker esk
    export ESKER_BINARY="$root/build/debug/esker" ESK_BINARY="$root/build/debug/esk"
    exec python3 -B -m pytest -qsrs -p no:cacheprovider "$root/tests/further/$1_test.py"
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
  try              curl localhost:9000/healthz     docs/guides/tutorial.md has more
  another port     ./do run -- --bind 127.0.0.1:9100
  a second broker  ./do run -- --bind 127.0.0.1:9100 --data-dir ./second

TEXT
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
        export ESKER_TEST_TMPFS=1
        ESKER_TESTS_PER_CORE=${ESKER_TESTS_PER_CORE:-3} run_tests release -LE 'check|further|slow'
    fi
    ;;
check)
    packages build test check
    exec python3 -B "$root/tools/check.py" "$@"
    ;;
coverage)
    packages build test check
    compile coverage
    exec sh "$root/tools/coverage.sh" "$@"
    ;;
bench)
    script=$root/bench/${1:-}_bench.py
    [ "${1:-}" != release ] || script=$root/bench/release.py
    [ -f "$script" ] || {
        echo "usage: ./do bench NAME, where NAME is release or one of:" >&2
        for file in "$root"/bench/*_bench.py; do
            echo "  $(basename "$file" _bench.py)" >&2
        done
        exit 2
    }
    packages build test
    compile release
    shift
    exec python3 -B "$script" "$@"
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
    rounds=${1:-10}
    case $rounds in
    *[!0-9]* | 0*)
        echo "usage: ./do faults [N [NAME...]], where N is a number of rounds" >&2
        exit 2
        ;;
    esac
    [ $# -eq 0 ] || shift
    export ESKER_FAULT_ROUNDS="$rounds" ESKER_FAULT_NAMES="$*"
    run_with_hooks cluster_history
    ;;
soak)
    case ${1:-0}${2:-} in
    *[!0-9]* | 0*)
        echo "usage: ./do soak MINUTES [SEED], where both are whole numbers" >&2
        exit 2
        ;;
    esac
    export ESKER_SOAK_MINUTES="$1" ESKER_SOAK_SEED="${2:-1}"
    run_with_hooks cluster_soak
    ;;
setup)
    [ $# -gt 0 ] || set -- build
    packages "$@"
    ;;
exec)
    [ $# -gt 0 ] || {
        echo "usage: ./do exec COMMAND..., like ./do exec cmake --preset debug" >&2
        exit 2
    }
    packages build
    exec "$@"
    ;;
format)
    packages check
    python3 -B "$root/tools/lint.py" --format
    ;;
generate)
    packages build
    python3 -B "$root/tools/generate.py" --update
    ;;
docs)
    packages docs
    exec python3 -B "$root/tools/manual_site.py" "$@"
    ;;
screenshots)
    packages build test check
    compile release esker
    exec python3 -B "$root/tools/screenshots.py"
    ;;
bare)
    exec sh "$root/tools/try_bare.sh" "$@"
    ;;
record)
    [ $# -eq 1 ] || {
        echo "usage: ./do record FOLDER, where FOLDER is a new folder in tests/data, like v12" >&2
        exit 2
    }
    at_most_a_folder "$@"
    packages build test
    compile release esker esk
    exec python3 -B "$root/tests/data/record_release.py" "$1" \
        "$root/build/release/esker" "$root/build/release/esk"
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
    # The presets package and release differ only in the detail of their debug symbols.
    preset=${ESKER_PACKAGE_PRESET:-package}
    if [ "${1:-}" = --arm64 ]; then
        [ "$(uname -m)" = aarch64 ] || preset=arm64
        shift
    fi
    at_most_a_folder "$@"
    packages build package
    compile "$preset" esker esk kafka_tools libesker libesker_static
    exec python3 -B "$root/packaging/package.py" "$root/build/$preset" "${1:-$root/build/packages}"
    ;;
help | --help | -h)
    usage
    ;;
*)
    usage >&2
    exit 2
    ;;
esac
