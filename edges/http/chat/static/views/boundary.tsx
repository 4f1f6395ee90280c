import { Component, type ComponentChildren } from 'preact';
import { tr } from '../texts.ts';

interface Props {
  /** The element that replaces the children. */
  as?: 'div' | 'li';
  /** The children are rendered again when this changes. */
  subject?: unknown;
  children?: ComponentChildren;
}

/** Replaces its children with a notice if one of them throws. Preact would otherwise leave the page half updated. */
export class Boundary extends Component<Props, { failure?: { subject: unknown } }> {
  componentDidCatch(error: unknown): void {
    this.setState({ failure: { subject: this.props.subject } });
    reportError(error);
  }

  render() {
    const { as: Tag = 'div', subject, children } = this.props, { failure } = this.state;
    if (!failure || failure.subject !== subject) return children;

    return (
      <Tag>
        <p class="notice bad" role="alert">
          {tr`This part of the page could not be displayed.`}
          <button type="button" class="link" onClick={() => this.setState({ failure: undefined })}>{tr`Try again`}</button>
        </p>
      </Tag>
    );
  }
}
