#!/bin/sh
# The VMs of the cluster that you are logged in to, or that HOLDFAST_CONTEXT names.
exec holdfast inventory "$@"
