# SPDX-License-Identifier: Apache-2.0
"""The cells on which the CSV guards of esk and of the console must agree."""

NUMBERS = ["-77.04", "+1", "-.5", "-1.", "-1.5E+10", "-12,50", "-1,234.5", "-1.234,50"]
FORMULAS = ["-", "-1-1", "-1e", "-E1", "-1.2.3", "-1\n", " -1", "-1 ", "--1", "=1", "-1+A1"]
# Maps a text to its cell.
SIGNED = {text: text for text in NUMBERS} | {text: "'" + text for text in FORMULAS}
