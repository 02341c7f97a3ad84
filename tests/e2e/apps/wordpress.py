"""WordPress on Apache, with MariaDB. Its author publishes posts over XML-RPC."""

import xmlrpc.client

from tests.e2e import programs
from tests.e2e.apps.client import PATIENCE, Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

PASSWORD = "only-for-this-test"
OLD_KEY = "the key before the move"
APACHE_MODULES = ("mod_mpm_prefork", "mod_authz_core", "mod_dir", "libphp8.2")
PHP_EXTENSIONS = ("ctype", "mysqlnd", "mysqli", "xml", "dom", "simplexml")


def image(name):
    root = programs.app_folder(name)
    layer = images.Layer(root)
    layer.copy(root / "usr/sbin/apache2", *(root / f"usr/lib/apache2/modules/{module}.so" for module in APACHE_MODULES))
    layer.copy(*(root / f"usr/lib/php/20220829/{extension}.so" for extension in (*PHP_EXTENSIONS, "opcache")), "/usr/share/zoneinfo/UTC")
    settings = ["display_errors=Off", "zend_extension=opcache", *(f"extension={extension}" for extension in PHP_EXTENSIONS)]
    layer.add("etc/php/8.2/apache2/php.ini", "\n".join(settings).encode(), mode=0o644)
    layer.copy(images.FILES / "wordpress.conf", to="etc/apache2/apache2.conf")
    layer.copy(images.FILES / "wordpress.sh", to="usr/local/bin/docker-entrypoint.sh")
    layer.copy(images.FILES / "wp-config.php", to="usr/share/wordpress/wp-config.php")
    layer.copy_tree(root / "usr/share/wordpress")
    layer.add_user("www-data", 33)
    layer.add_folder("var/www/html", owner=33)
    place = {"WorkingDir": "/var/www/html", "Volumes": {"/var/www/html": {}}}
    return images.manifest([images.busybox(), layer.store()], Cmd=["docker-entrypoint.sh"], StopSignal="SIGWINCH", **place)


class Users(Client):
    host = "blog.home.arpa"

    def set_up(self):
        wait_for("WordPress and its database", lambda: self.ask("GET", "/wp-admin/install.php"))
        login = {"user_name": "author", "admin_password": PASSWORD, "admin_password2": PASSWORD, "admin_email": "author@home.arpa"}
        self.ask("POST", "/wp-admin/install.php?step=2", data={"weblog_title": "Blog", **login})

    def _call(self, method, *arguments):
        response = self.ask("POST", "/xmlrpc.php", data=xmlrpc.client.dumps((1, "author", PASSWORD, *arguments), method))
        (result,), _method = xmlrpc.client.loads(response.content)
        return result

    def write(self, key):
        self._call("wp.newPost", {"post_title": key, "post_status": "publish"})
        return [key]

    def stored(self):
        return [post["post_title"] for post in self._call("wp.getPosts", {"number": 100_000}, ["post_title"])]

    def before_rollback(self):
        settings = self.case.target.volume_folder("wordpress", "wordpress") / "wp-config.php"
        assert OLD_KEY in settings.read_text()
        settings.write_text(settings.read_text().replace(OLD_KEY, "a new key"))

    def exposed_files(self):
        """A visitor asks for each file that only the rollback can have made, or that still has the old key."""
        root = self.case.source.volume_folder("wordpress", "wordpress")
        on_talos = self.case.target.volume_folder("wordpress", "wordpress")
        paths = [file.relative_to(root) for file in root.rglob("*") if file.is_file()]
        kept = [path for path in paths if not (on_talos / path).exists() or OLD_KEY.encode() in (root / path).read_bytes()]
        return [str(path) for path in kept if self.session.get(f"http://{self.host}/{path}", timeout=PATIENCE).ok]
