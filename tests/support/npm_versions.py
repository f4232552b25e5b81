"""The versions of the npm packages that suites of several areas install."""

TYPESCRIPT = "typescript@5.9.3"
