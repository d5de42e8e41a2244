#!/bin/sh
# The install script of a recipe that extends the built-in one: runs the built-in script, then the recipe's own.
set -eu
for script in install.d/*; do "./$script"; done
