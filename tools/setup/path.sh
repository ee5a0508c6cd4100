# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# `./do` sources this file. It puts the Python environment and the installed tools on the PATH.
# A service has no HOME. The build runs the tools from other folders, so their path is absolute.
home=${HOME:-$(getent passwd "$(id -u)" | cut -d: -f6)}
: "${ESKER_TOOLS:=${XDG_CACHE_HOME:-$home/.cache}/esker/tools}"
case $ESKER_TOOLS in
/*) ;;
*) ESKER_TOOLS=$PWD/$ESKER_TOOLS ;;
esac
export ESKER_TOOLS
export PATH="${root:?}/build/python/bin:$ESKER_TOOLS/bin:$PATH"
