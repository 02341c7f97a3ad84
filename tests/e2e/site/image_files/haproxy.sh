#!/bin/sh
# Starts HAProxy as the official image does: options alone are HAProxy's, and it runs in the foreground with a master process.
case $1 in
-*) exec haproxy -W -db "$@" ;;
haproxy) shift && exec haproxy -W -db "$@" ;;
*) exec "$@" ;;
esac
