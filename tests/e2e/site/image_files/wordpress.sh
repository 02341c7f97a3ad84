#!/bin/sh
# Fills an empty web root with WordPress, as the official image does.
set -e
if [ ! -e index.php ]; then
    cp -R /usr/share/wordpress/. .
    chown -R www-data:www-data .
fi
exec apache2 -DFOREGROUND
