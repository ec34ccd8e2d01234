// What an error, a warning, a finding or an event is about. Programs filter and group by subjects, never by sentences.

export const subjectKinds = ['vm', 'host', 'storage', 'repository', 'backupJob'] as const;

/** A sentence that names a VM must list it: the member of a project reads the sentence only if all its VMs are theirs. */
export interface Subject {
  readonly kind: (typeof subjectKinds)[number];
  readonly name: string;
  /** Of a VM, if the sender knows it. Names can be reused, so a VM without an id is hidden from every member. */
  readonly id?: string;
}

/** Takes a view of the store, which calls the id `vm`, or a VM of the API. */
export function vmSubject(of: { name: string } & ({ vm: string } | { id: string })): Subject {
  return { kind: 'vm', name: of.name, id: 'vm' in of ? of.vm : of.id };
}

export const hostSubject = (name: string): Subject => ({ kind: 'host', name });

/** For a sentence that can name any VM of the cluster. */
export const anyVm: Subject = { kind: 'vm', name: '*' };
