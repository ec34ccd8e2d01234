// The search: a combobox in a modal dialog. It loads the VMs once, and then matches each keystroke in the page.

import './search.css';
import { Search, X } from 'lucide-preact';
import { useId, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { once, useResource } from '../api/resource.ts';
import { isMember } from '../api/session.ts';
import { badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { plural } from '../format.ts';
import { HostBadges } from '../pages/hosts/host-state.tsx';
import { stateOf } from '../pages/vms/vm-state.tsx';
import {
  type Found,
  find,
  groupEntries,
  hostEntries,
  pageEntries,
  poolEntries,
  vmEntries,
} from './entries.ts';

const maxShown = 30;

function useResults(text: string) {
  const { data, error } = useResource('GET /v1/vms', once);
  const hosts = useResource('GET /v1/hosts', { ...once, isEnabled: !isMember() });
  const groups = useResource('GET /v1/firewall-groups', once);
  // The pools may wait for a host that is down, so Enter does not wait for them.
  const pools = useResource('GET /v1/device-pools', once).data;
  const vms = useMemo(() => vmEntries(data ?? []), [data]);
  const { found, count } = useMemo(() => {
    const all = [
      ...hostEntries(hosts.data ?? []),
      ...vms,
      ...groupEntries(groups.data ?? []),
      ...poolEntries(pools ?? []),
    ];
    const things = text.trim() === '' ? [] : all;
    return find([...things, ...pageEntries()], text, maxShown);
  }, [text, hosts.data, vms, groups.data, pools]);
  const asked = [{ data, error }, groups, ...(isMember() ? [] : [hosts])];
  const isLoading = asked.some((one) => !(one.data ?? one.error));
  let status = count === 0 ? 'Nothing matches.' : plural(count, 'result');
  if (count > maxShown) status = `The best ${maxShown} of ${status}. Type more to narrow them.`;
  if (isLoading) status = 'Loading…';
  if (error) status = `VMs cannot be searched: ${error.message}`;
  return { found, status, isLoading };
}

function Option(props: { id: string; found: Found; isActive: boolean; onChoose: () => void }) {
  const { entry, by } = props.found;
  const element = useRef<HTMLAnchorElement>(null);
  useLayoutEffect(() => {
    if (props.isActive) element.current?.scrollIntoView({ block: 'nearest' });
  }, [props.isActive]);
  return (
    <a
      ref={element}
      id={props.id}
      role="option"
      aria-selected={props.isActive}
      tabIndex={-1}
      href={entry.href}
      onClick={props.onChoose}
    >
      <entry.icon size={16} aria-hidden="true" />
      <span>
        <strong>{entry.title}</strong> <small>{[entry.note, ...by].join(' · ')}</small>
      </span>
      {entry.vm && badge(stateOf(entry.vm))}
      {entry.host && <HostBadges host={entry.host} />}
    </a>
  );
}

/** `takeTyped` returns what was typed while this file loaded. */
export function SearchDialog(props: { takeTyped: () => string; onClose: () => void }) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  const { route } = useLocation();
  const [typed] = useState(props.takeTyped);
  const [text, setText] = useState(typed.replaceAll('\n', ''));
  const [chosen, setChosen] = useState(0);
  /** Enter was pressed before the VMs had arrived. */
  const [isEntered, setEntered] = useState(typed.endsWith('\n'));
  const { found, status, isLoading } = useResults(text);
  const active = Math.min(chosen, found.length - 1);
  const close = () => element.current?.close();
  useLayoutEffect(() => element.current?.showModal(), []);
  useLayoutEffect(() => {
    if (!isEntered || isLoading) return;
    setEntered(false);
    const href = found[active]?.entry.href;
    if (href === undefined) return;
    close();
    route(href);
  }, [isEntered, isLoading]);

  function onKeyDown(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.isComposing || (step === undefined && event.key !== 'Enter')) return;
    event.preventDefault();
    if (step === undefined) setEntered(true);
    else if (found.length > 0) setChosen((active + step + found.length) % found.length);
  }

  const label = `Find a VM, ${isMember() ? '' : 'host, '}address, group or page`;
  return (
    <dialog
      ref={element}
      class="dialog search"
      aria-label="Search"
      onClose={props.onClose}
      onMouseDown={({ target }) => target === element.current && close()}
    >
      <div class="search-field">
        <Search size={18} aria-hidden="true" />
        <input
          role="combobox"
          aria-label={label}
          placeholder={label}
          aria-expanded={found.length > 0}
          aria-controls={id}
          aria-autocomplete="list"
          aria-activedescendant={active < 0 ? undefined : `${id}-${active}`}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          value={text}
          onKeyDown={onKeyDown}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value);
            setChosen(0);
            setEntered(false);
          }}
        />
        <Button icon={X} label="Close" onClick={close} />
      </div>
      <div id={id} role="listbox" aria-label="Results" hidden={found.length === 0}>
        {found.map((one, index) => (
          <Option
            key={`${one.entry.href} ${one.entry.title}`}
            id={`${id}-${index}`}
            found={one}
            isActive={index === active}
            onChoose={close}
          />
        ))}
      </div>
      <p role="status">{status}</p>
    </dialog>
  );
}
