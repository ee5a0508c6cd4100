# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# `./do` sources this file. It puts the Python environment and the installed tools on the PATH.
export ESKER_TOOLS="${ESKER_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/esker/tools}"
export PATH="${root:?}/build/python/bin:$ESKER_TOOLS/bin:$PATH"
