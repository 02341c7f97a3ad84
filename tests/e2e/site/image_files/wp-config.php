<?php
foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) {
    define($name, getenv("WORDPRESS_$name"));
}
define('AUTH_KEY', 'the key before the move');
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
