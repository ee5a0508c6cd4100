/* SPDX-License-Identifier: Apache-2.0 */
/* The phrase in libesker's error by which esk tells a silent server from a broken connection. */
#ifndef ESK_CLIENT_SOCKET_SILENCE_H
#define ESK_CLIENT_SOCKET_SILENCE_H

#define ESK_SILENT_SERVER_TEXT "does not respond, although another server does"

#endif
