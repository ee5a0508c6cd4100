# SPDX-License-Identifier: Apache-2.0
"""Crowds of clients that offer more load than a broker can take."""
