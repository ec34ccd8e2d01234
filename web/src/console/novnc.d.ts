// The part of noVNC that the screen uses. The package has no types.

declare module '@novnc/novnc' {
  class Rfb extends EventTarget {
    constructor(target: HTMLElement, channel: WebSocket);
    scaleViewport: boolean;
    background: string;
    disconnect(): void;
    focus(): void;
    sendCtrlAltDel(): void;
  }
  export default Rfb;
}
