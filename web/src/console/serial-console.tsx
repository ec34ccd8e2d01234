// The serial console. The host follows the VM through restarts and migrations, so only a lost socket needs a new one.

import { reconnections } from '../api/live.ts';
import '@xterm/xterm/css/xterm.css';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { useEffect, useRef, useState } from 'preact/hooks';
import { requestOf } from '../../../src/api/routes/call.ts';
import { maxWebSocketMessageBytes, type SerialStatus } from '../../../src/schema/protocol.ts';
import { openWebSocket } from '../api/client.ts';
import { Card } from '../components/card.tsx';

const reconnectMs = 3000;

function attach(box: HTMLElement, vm: string, onStatus: (text: string) => void): () => void {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(box).getPropertyValue('--font-mono'),
    fontSize: 13,
    scrollback: 5000,
    theme: { background: '#0b0e14', foreground: '#dfe4ec' },
    // A guest's output stays text: its hyperlinks lead nowhere.
    linkHandler: { activate() {} },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(box);
  // Tab belongs to the guest, so Shift+Tab is the keyboard's way out.
  terminal.attachCustomKeyEventHandler((event) => !(event.key === 'Tab' && event.shiftKey));
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(box);
  terminal.focus();

  let socket: WebSocket | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  function disconnect(): void {
    clearTimeout(timer);
    if (socket === undefined) return;
    socket.onclose = null;
    socket.close();
  }
  function connect(): void {
    disconnect();
    socket = openWebSocket(
      requestOf('GET /v1/vms/:vm/console/websocket', { vm, query: { lines: 500 } }),
    );
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => terminal.reset();
    socket.onmessage = ({ data }: MessageEvent<string | ArrayBuffer>) => {
      if (typeof data !== 'string') return terminal.write(new Uint8Array(data));
      const { host, power, problem } = JSON.parse(data) as SerialStatus;
      onStatus(problem ?? (power === 'running' ? `Connected on ${host}` : `The VM is ${power}`));
    };
    socket.onclose = ({ reason }) => {
      onStatus(`${reason || 'Disconnected'}. Trying again…`);
      timer = setTimeout(connect, reconnectMs);
    };
  }
  const unsubscribe = reconnections.subscribe(connect);
  terminal.onData((text) => {
    if (socket?.readyState !== WebSocket.OPEN) return;
    const bytes = new TextEncoder().encode(text);
    for (let at = 0; at < bytes.length; at += maxWebSocketMessageBytes) {
      socket.send(bytes.subarray(at, at + maxWebSocketMessageBytes));
    }
  });
  return () => {
    unsubscribe();
    disconnect();
    observer.disconnect();
    terminal.dispose();
  };
}

export function SerialConsole({ vm }: { vm: string }) {
  const element = useRef<HTMLDivElement>(null);
  const [status, setStatus] = useState('Connecting…');
  useEffect(() => attach(element.current as HTMLElement, vm, setStatus), [vm]);
  const note = (
    <span class="muted">
      <span role="status">{status}</span> · Shift+Tab leaves the console
    </span>
  );
  return (
    <Card flush title="Serial console" actions={note}>
      <div class="console">
        <div ref={element} />
      </div>
    </Card>
  );
}
