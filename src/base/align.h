/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds a number up to a multiple of another. The caller rules out an overflow. */
#pragma once

#define ESK_ALIGN_UP(value, alignment) (((value) + (alignment) - 1) / (alignment) * (alignment))
