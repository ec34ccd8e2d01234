// The guest's display, over VNC. It connects again when the VM moves or restarts.

import Rfb from '@novnc/novnc';
import { MonitorOff } from 'lucide-preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { requestOf } from '../../../src/api/routes/call.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { openWebSocket } from '../api/client.ts';
import { reconnections } from '../api/live.ts';
import { Button } from '../components/button.tsx';
import { Card } from '../components/card.tsx';
import { confirm } from '../components/dialog.tsx';
import { EmptyCard } from '../components/states.tsx';

const reconnectMs = 3000;

function Display({ vm }: { vm: string }) {
  const element = useRef<HTMLDivElement>(null);
  const header = useRef<HTMLSpanElement>(null);
  const rfb = useRef<Rfb | null>(null);
  const [status, setStatus] = useState('Connecting…');
  const [attempt, setAttempt] = useState(0);

  useEffect(() => {
    const socket = openWebSocket(requestOf('GET /v1/vms/:vm/vnc/websocket', { vm }));
    const own = new Rfb(element.current as HTMLElement, socket);
    const ended = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    own.scaleViewport = true;
    own.background = 'none';
    own.addEventListener('connect', () => setStatus('Connected'));
    const retry = ({ reason }: CloseEvent): void => {
      setStatus(`${reason || 'Disconnected'}. Trying again…`);
      timer = setTimeout(() => setAttempt(attempt + 1), reconnectMs);
    };
    socket.addEventListener('close', retry, { signal: ended.signal });
    rfb.current = own;
    return () => {
      ended.abort();
      clearTimeout(timer);
      if (socket.readyState !== WebSocket.CLOSED) own.disconnect();
    };
  }, [vm, attempt, reconnections.value]);

  function leaveOnShiftTab(event: KeyboardEvent): void {
    if (event.key !== 'Tab' || !event.shiftKey) return;
    event.stopPropagation();
    event.preventDefault();
    header.current?.querySelector('button')?.focus();
  }

  const sendCtrlAltDel = () =>
    confirm({
      title: 'Send Ctrl+Alt+Del?',
      body: 'Most guests reboot.',
      action: 'Send',
      run: () => rfb.current?.sendCtrlAltDel(),
    });
  const actions = (
    <span ref={header} class="row">
      <span class="muted">
        <span role="status">{status}</span> · Shift+Tab leaves the screen
      </span>
      <Button onClick={() => rfb.current?.focus()}>Use keyboard</Button>
      <Button onClick={sendCtrlAltDel}>Ctrl+Alt+Del</Button>
    </span>
  );
  return (
    <Card flush title="Screen" actions={actions}>
      <div class="console" onKeyDownCapture={leaveOnShiftTab}>
        <div ref={element} />
      </div>
    </Card>
  );
}

export function Screen({ vm }: { vm: VmReply }) {
  if (vm.power !== 'off') return <Display key={vm.host} vm={vm.id} />;
  return <EmptyCard icon={MonitorOff} title={`${vm.name} is not running`} />;
}
