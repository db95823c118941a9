package page

import "testing"

// The grid and the editor show the vectors of a vector column as numbers, and all other blobs as bytes.
func TestVectors(t *testing.T) {
	n := startNode(t)
	n.sql(`create table doc(v f32_blob(2), b blob); insert into doc values
		(x'cdcccc3d000000c0', x'0000803f'), (zeroblob(4 * 768), null), (x'0000c07f', null), (x'0000803f01', null)`)
	b := n.signIn("read")
	b.run("select * from doc")
	b.shows(".result", "[0.1,-2]x'0000803f'[0,0,0,0,0,0,…] (768 dimensions)NULLx'0000c07f'")
	b.browse("doc")
	b.expect("the grid", b.rows(), "[0.1,-2]|x'0000803f'\n[0,0,0,0,0,0,…]|NULL\nx'0000c07f'|NULL\nx'0000803f01'|NULL")
}
