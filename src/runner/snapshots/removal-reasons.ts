// Why the removal of a snapshot has stopped. A VM's record stores these words, so they must not change. Any other reason
// is a lack of space.

export const cancelledRemoval = 'it was cancelled';
export const unsafeRemoval =
  "the guest's QEMU would lose writes unless the guest were paused for too long";

/* oxlint-disable holdfast/no-message-matching -- the words are the stored value */
export const wasCancelled = (why: string): boolean => why === cancelledRemoval;
export const wasUnsafe = (why: string): boolean => why === unsafeRemoval;
