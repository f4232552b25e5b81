package sqldriver

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"strings"
	"time"

	"ptwopdb/ptwop"
)

const valueBytesMax = 1 << 20

// Times are stored as text in UTC, which sorts in order, and which SQLite's date functions read.
const storedTime = "2006-01-02 15:04:05.999999999-07:00"

// time.Parse also accepts a fraction after the seconds.
var timeLayouts = []string{"2006-01-02 15:04:05Z07:00", time.DateTime, "2006-01-02 15:04Z07:00", "2006-01-02 15:04", time.DateOnly}

// checkSize refuses a value that no row can hold. Sent to the daemon, it might exceed a request,
// and close the connection.
func checkSize(arg driver.NamedValue) error {
	text, _ := arg.Value.(string)
	blob, _ := arg.Value.([]byte)
	size := len(text) + len(blob)
	if size <= valueBytesMax {
		return nil
	}
	return &ptwop.Error{Code: 105, Kind: ptwop.ErrTooLarge, Message: fmt.Sprintf(
		"Argument %d has %d bytes, but a SQL value or table row must not exceed 1 MiB "+
			"(900 KiB for a row of a tables channel). Nothing was run. Store large files in IPFS.", arg.Ordinal, size)}
}

func toArgument(value driver.Value) any {
	switch v := value.(type) {
	case time.Time:
		return v.UTC().Format(storedTime)
	case []byte:
		if v == nil {
			return nil
		}
	}
	return value
}

// fromColumn converts text to a time if the column is declared to hold one. Without a
// location, the time keeps the text's offset. Text without an offset is in UTC.
func fromColumn(value any, declaredType string, location *time.Location) driver.Value {
	text, isText := value.(string)
	if isText && (declaredType == "DATE" || declaredType == "DATETIME" || declaredType == "TIMESTAMP") {
		for _, layout := range timeLayouts {
			if moment, err := time.ParseInLocation(layout, strings.Replace(text, "T", " ", 1), time.UTC); err == nil {
				return moment.In(cmp.Or(location, moment.Location()))
			}
		}
	}
	return value
}
