# SPDX-License-Identifier: Apache-2.0
"""A model of the log, checked through the real protocols. run.py is the place to start."""
