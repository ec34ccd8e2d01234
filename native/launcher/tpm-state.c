/*
 * Keeps swtpm's permanent state in the VM's object `tpm`. The object has two slots, which are written in turn, so a
 * torn write leaves the state before it. The valid slot with the higher sequence number counts.
 *
 * Slot 1 is written first. Until then the start of the object may hold imported state, in either of swtpm's formats.
 * The layout is described in docs/internals/guest-hardware.md.
 */
#define _GNU_SOURCE
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tpm-state.h"

#define TPM_STATE_FILE "tpm2-00.permall"
#define SLOT_MAGIC "HFTPM001"
#define SLOT_DISTANCE (2 << 20)
#define SLOT_BYTES (1 << 20)

/* Numbers are little-endian. */
struct slot {
	char magic[8];
	uint32_t checksum; /* CRC-32 of all that follows, up to the end of the state */
	uint32_t length;
	uint64_t sequence; /* odd in slot 1 */
	unsigned char state[SLOT_BYTES - 24];
};

void tpm_must(bool worked, const char *action)
{
	if (worked)
		return;
	dprintf(2, "tpm: cannot %s: %s\n", action, strerror(errno));
	_exit(1);
}

/* Not static data, which the guard would lock into memory. */
static struct slot *new_slot(void)
{
	struct slot *slot = calloc(1, sizeof *slot);
	tpm_must(slot != NULL, "allocate memory");
	return slot;
}

static uint32_t slot_checksum(const struct slot *slot)
{
	uint32_t crc = ~0U;
	const unsigned char *end = slot->state + slot->length;
	for (const unsigned char *at = (const unsigned char *)slot + offsetof(struct slot, length); at < end; at++) {
		crc ^= *at;
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1 ? 0xedb88320 : 0);
	}
	return ~crc;
}

static size_t slot_bytes(const struct slot *slot)
{
	return (offsetof(struct slot, state) + slot->length + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

/* Returns whether the slot is valid. */
static bool read_slot(struct nbd *nbd, int index, struct slot *slot)
{
	uint64_t offset = (uint64_t)index * SLOT_DISTANCE;
	tpm_must(nbd_request(nbd, NBD_READ, offset, slot, BLOCK_BYTES), "read its state");
	if (memcmp(slot->magic, SLOT_MAGIC, sizeof slot->magic) != 0 || slot->length > sizeof slot->state)
		return false;
	tpm_must(nbd_request(nbd, NBD_READ, offset, slot, slot_bytes(slot)), "read its state");
	return slot->checksum == slot_checksum(slot);
}

uint32_t u32_at(const unsigned char *bytes)
{
	uint32_t value;
	memcpy(&value, bytes, sizeof value);
	return value;
}

/* Leaves a length of 0 if the object is blank. Anything unknown is an error, because a new TPM would replace it. */
static void read_imported_state(struct nbd *nbd, struct slot *slot)
{
	unsigned char *bytes = (unsigned char *)slot;
	uint32_t offset = 0, length = 0;
	tpm_must(nbd_request(nbd, NBD_READ, 0, bytes, SLOT_BYTES), "read its state");
	if (!is_zero(bytes, BLOCK_BYTES)) {
		if (memcmp(bytes, "nilmptws", 8) == 0) /* the single-file format, whose first entry is the permanent state */
			offset = le32toh(u32_at(bytes + 12));
		/* swtpm's header: version, least version, its own length, flags, total length. */
		if (offset < SLOT_BYTES / 2 && bytes[offset] == 2 && bytes[offset + 2] == 0 && bytes[offset + 3] == 10)
			length = be32toh(u32_at(bytes + offset + 6));
		errno = EBADMSG;
		tpm_must(length > 0 && length < SLOT_BYTES / 2, "use the content of the object tpm");
		memmove(slot->state, bytes + offset, length);
	}
	slot->length = length;
	slot->sequence = 0;
}

static struct slot *read_tpm_state(struct nbd *nbd)
{
	struct slot *slots[2] = { new_slot(), new_slot() };
	bool valid[2] = { read_slot(nbd, 0, slots[0]), read_slot(nbd, 1, slots[1]) };
	int newest = valid[1] && (!valid[0] || slots[1]->sequence > slots[0]->sequence);
	if (!valid[newest])
		read_imported_state(nbd, slots[newest]);
	free(slots[!newest]);
	return slots[newest];
}

void restore_tpm_state(struct nbd *nbd)
{
	struct slot *slot = read_tpm_state(nbd);
	if (slot->length > 0) {
		int fd = open(TPM_STATE_FILE, O_WRONLY | O_CREAT | O_EXCL, 0600);
		tpm_must(fd >= 0 && write(fd, slot->state, slot->length) == (ssize_t)slot->length, "write " TPM_STATE_FILE);
		close(fd);
	}
	free(slot);
}

void save_tpm_state(struct nbd *nbd)
{
	static struct slot *saved, *next;
	struct stat file;
	int fd = open(TPM_STATE_FILE, O_RDONLY);
	if (fd < 0 && errno == ENOENT && saved == NULL)
		return; /* QEMU probes a TPM that is new, or whose state is still to arrive by migration */
	if (saved == NULL) {
		saved = read_tpm_state(nbd);
		next = new_slot();
	}
	tpm_must(fd >= 0 && fstat(fd, &file) == 0, "open " TPM_STATE_FILE);
	errno = EFBIG;
	tpm_must((size_t)file.st_size <= sizeof next->state && read_all(fd, next->state, (size_t)file.st_size),
	         "read " TPM_STATE_FILE);
	close(fd);
	next->length = (uint32_t)file.st_size;
	if (next->length == saved->length && memcmp(next->state, saved->state, next->length) == 0)
		return;
	memcpy(next->magic, SLOT_MAGIC, sizeof next->magic);
	next->sequence = saved->sequence + 1;
	next->checksum = slot_checksum(next);
	memset(next->state + next->length, 0, slot_bytes(next) - offsetof(struct slot, state) - next->length);
	tpm_must(nbd_request(nbd, NBD_DURABLE_WRITE, next->sequence % 2 * SLOT_DISTANCE, next, slot_bytes(next)),
	         "save its state");
	struct slot *former = saved;
	saved = next;
	next = former;
}
