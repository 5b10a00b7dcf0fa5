"""Builds the manual as a book with mdBook, and checks the book's links. `.ci/book` runs it."""
