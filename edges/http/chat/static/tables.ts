// The tables that the server generates for the page.

/** Loads a table from the connected node: the page's own node may be down. */
export async function loadTable<T>(stream: { last?: string }, name: string): Promise<T> {
  const { pathname } = new URL(name, import.meta.url);
  return (await fetch(`https://${new URL(stream.last ?? location.href).host}${pathname}`)).json();
}
