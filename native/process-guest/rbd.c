/*
 * Disks of the process-guest that are RBD images. Like QEMU it has a Ceph client of its own for each, and waits for as
 * long as Ceph is away. librbd is loaded only if there is such a disk, so the build needs no Ceph.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "rbd.h"

static struct {
	int (*rados_create)(void **cluster, const char *user);
	int (*rados_conf_read_file)(void *cluster, const char *path);
	int (*rados_conf_set)(void *cluster, const char *option, const char *value);
	int (*rados_connect)(void *cluster);
	int (*rados_ioctx_create)(void *cluster, const char *pool, void **io);
	void (*rados_ioctx_set_namespace)(void *io, const char *name);
	int (*rbd_open)(void *io, const char *name, void **image, const char *snapshot);
	int (*rbd_close)(void *image);
	int (*rbd_get_size)(void *image, uint64_t *bytes);
	ssize_t (*rbd_read)(void *image, uint64_t offset, size_t bytes, void *data);
	ssize_t (*rbd_write)(void *image, uint64_t offset, size_t bytes, const void *data);
	int (*rbd_flush)(void *image);
} ceph;

static void rbd_must(bool worked, const char *disk, const char *step, const char *why)
{
	if (worked)
		return;
	fprintf(stderr, "process-guest: cannot open the image of %s: error %s: %s\n", disk, step, why);
	_exit(1);
}

void *rbd_attach(const char *disk, char **values, off_t *bytes)
{
#define LOAD(name) rbd_must((ceph.name = dlsym(library, #name)) != NULL, disk, "loading librbd", #name)
#define STEP(step, call) do { int result = (call); rbd_must(result >= 0, disk, step, strerror(-result)); } while (0)
	void *library = dlopen("librbd.so.1", RTLD_LAZY), *cluster, *io, *image;
	char key[256] = "";
	uint64_t size;
	rbd_must(library != NULL, disk, "loading librbd", "install the package librbd1");
	LOAD(rados_create);
	LOAD(rados_conf_read_file);
	LOAD(rados_conf_set);
	LOAD(rados_connect);
	LOAD(rados_ioctx_create);
	LOAD(rados_ioctx_set_namespace);
	LOAD(rbd_open);
	LOAD(rbd_close);
	LOAD(rbd_get_size);
	LOAD(rbd_read);
	LOAD(rbd_write);
	LOAD(rbd_flush);
	int fd = open(values[RBD_KEY_FILE], O_RDONLY | O_CLOEXEC);
	STEP("reading the key", fd >= 0 && read(fd, key, sizeof key - 1) >= 0 ? 0 : -errno);
	close(fd);
	STEP("initializing", ceph.rados_create(&cluster, values[RBD_USER]));
	STEP("reading conf file", ceph.rados_conf_read_file(cluster, values[RBD_CONF]));
	STEP("setting the key", ceph.rados_conf_set(cluster, "key", key));
	STEP("connecting", ceph.rados_connect(cluster));
	STEP("opening pool", ceph.rados_ioctx_create(cluster, values[RBD_POOL], &io));
	ceph.rados_ioctx_set_namespace(io, values[RBD_NAMESPACE]);
	STEP("reading header", ceph.rbd_open(io, values[RBD_IMAGE], &image, NULL));
	STEP("reading size", ceph.rbd_get_size(image, &size));
	*bytes = (off_t)size;
	return image;
#undef LOAD
#undef STEP
}

int rbd_once(void *image, struct disk *disk, enum command command, off_t offset)
{
	ssize_t result = command == DISK_FLUSH ? ceph.rbd_flush(image) :
			 command == DISK_READ  ? ceph.rbd_read(image, offset, PAGE_BYTES, disk->page) :
						 ceph.rbd_write(image, offset, PAGE_BYTES, disk->page);
	return result < 0 ? (int)-result : 0;
}

void rbd_detach(void *image)
{
	ceph.rbd_close(image);
}
