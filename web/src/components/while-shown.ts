// Work may end after the user has left its dialog, and must not take them to another page then.

import { useEffect, useRef } from 'preact/hooks';
import { useLocation } from 'preact-iso';

/** Returns a function that opens a page, and does nothing once the calling component is gone. */
export function useRouteWhileShown(): (url: string) => void {
  const { route } = useLocation();
  const isShown = useRef(true);
  useEffect(
    () => () => {
      isShown.current = false;
    },
    [],
  );
  return (url) => {
    if (isShown.current) route(url);
  };
}
