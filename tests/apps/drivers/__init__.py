"""One module for each app. ../README.md describes the steps that it defines."""
