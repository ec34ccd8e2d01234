// The dialog that adds VLANs for guests to a bridge of all hosts, or removes some.

import { vlanBounds, vlanLimits } from '../../../../../src/model/network/vlan-ranges.ts';
import { namedOptions, SelectField, TextField, useForm } from '../../../components/fields.tsx';
import { PlanDialog, type Wish } from './plan-dialog.tsx';
import { wordsIn } from './rows.ts';

export function VlanDialog({ bridges }: { bridges: readonly string[] }) {
  const [form, bind] = useForm({ bridge: bridges[0] ?? '', add: '', remove: '' });

  function wish(): Wish {
    const [add, remove] = [wordsIn(form.add), wordsIn(form.remove)];
    const all = [...add, ...remove];
    if (all.length === 0) return { mistakes: ['Name a VLAN to add or to remove.'] };
    const range = `from ${vlanLimits.first} to ${vlanLimits.last}`;
    const mistakes = all
      .filter((word) => vlanBounds(word) === null)
      .map((word) => `${word} is no VLAN ${range}, and no range of them.`);
    if (mistakes.length > 0) return { mistakes };
    return { request: { vlans: { bridge: form.bridge, add, remove } } };
  }

  return (
    <PlanDialog title="Add or remove VLANs" form={form} wish={wish}>
      <SelectField label="Bridge" options={namedOptions(bridges)} {...bind('bridge')} />
      <TextField
        label="VLANs to add"
        hint="Such as 20, 100-199. Also allow them on the switch ports."
        {...bind('add')}
      />
      <TextField label="VLANs to remove" hint="No VM may use them." {...bind('remove')} />
    </PlanDialog>
  );
}
