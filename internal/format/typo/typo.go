// Package typo finds the name that a user probably meant, for error messages about commands and settings. It is pure.
package typo

// Nearest returns the name that differs from word by a slip or two; "" if none does.
func Nearest(word string, names ...string) string {
	best, nearest := 3, ""
	for _, name := range names {
		if d := distance(word, name); d < best && d < len(name)-1 {
			best, nearest = d, name
		}
	}
	return nearest
}

// distance counts the letters to add, drop, change or swap with their neighbour to make b of a.
func distance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
