"""Checks a sharded bank against one node while its holders are replaced.

The procedures are invented, and a million need 6 GB of disk. A query has 10 of the 14 words of a procedure's question,
so this tests distribution and not relevance. All eight holders are killed and replaced in turn, the creator first.
"""
