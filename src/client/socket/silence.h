/* SPDX-License-Identifier: Apache-2.0 */
/* The phrase in libesker's error by which esk tells a silent server from a broken connection. */
#pragma once

#define ESK_SILENT_SERVER_TEXT "does not respond, although another server does"
