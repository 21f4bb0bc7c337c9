#!/bin/bash
# Usage: el9.sh DIRECTORY
#
# Unpacks the C library of AlmaLinux 9, which conda-forge repackages. Debian's builds of GCC's
# libraries need a newer one, so those come from conda-forge too.
set -euo pipefail

if ! command -v micromamba >/dev/null; then
	echo "micromamba must be on the PATH; it downloads RHEL 9's C library from conda-forge" >&2
	exit 1
fi
MAMBA_ROOT_PREFIX=$1.mamba micromamba create -q -y -p "$1.work" -c conda-forge sysroot_linux-64=2.34 libgcc libstdcxx
mkdir "$1"
cp -L "$1.work"/*/sysroot/lib64/*.so.[0-9] "$1.work"/lib/lib{gcc_s,stdc++}.so.[0-9] "$1"
