// The boxes that pages are made of.

import type { ComponentChildren } from 'preact';

export interface CardProps {
  readonly title?: string | undefined;
  /** Shown after the title. */
  readonly badge?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** No padding, for a table. */
  readonly flush?: boolean;
  /** Its children are one below the other, with gaps. */
  readonly stacked?: boolean;
  readonly children: ComponentChildren;
}

export function Card({ title, badge, actions, flush, stacked, children }: CardProps) {
  return (
    <section class="card">
      {title !== undefined && (
        <header class="row card-header">
          <h2>{title}</h2>
          {badge && <div class="card-badge">{badge}</div>}
          {actions && <div class="row">{actions}</div>}
        </header>
      )}
      <div class={flush ? undefined : 'card-body'}>
        {stacked ? <div class="stack">{children}</div> : children}
      </div>
    </section>
  );
}

/** Names and values. An entry that is `false` is left out. */
export function Facts(props: { items: readonly (readonly [string, ComponentChildren] | false)[] }) {
  return (
    <dl class="facts">
      {props.items.map(
        (item) =>
          item && (
            <div key={item[0]}>
              <dt>{item[0]}</dt>
              <dd>{item[1]}</dd>
            </div>
          ),
      )}
    </dl>
  );
}
