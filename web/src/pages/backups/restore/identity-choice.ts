// The choice that a restore of another cluster's VMs needs.

export const foreignIdentities = {
  '': 'Choose…',
  new: 'New: a rehearsal, or a second VM beside the original',
  keep: 'Keep: take the place of the original, which is off for good',
};

export const noIdentity =
  'The backup is of another cluster. Choose whether to keep its MAC addresses and UUID.';
